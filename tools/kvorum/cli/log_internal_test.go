package cli

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/must"
	"github.com/kvorum/kvorum/libs/client"
)

func TestLogShowsWholeKeysOnATerminal(t *testing.T) {
	for n := 65; n < 90; n++ {
		for _, deleted := range []bool{false, true} {
			var out strings.Builder
			kv := client.KeyValue{Key: strings.Repeat("k", n) + "1", Value: []byte(strings.Repeat("v", 100))}
			must.OK(t, printLog(&session{Streams: Streams{Out: &out}, width: 80}, []client.Event{{KV: kv, Delete: deleted}}, false, 0))
			if !strings.Contains(out.String(), kv.Key) || strings.Contains(out.String(), string(kv.Value)) {
				t.Errorf("a key of %d bytes:\n%s", len(kv.Key), &out)
			}
		}
	}
}
