package kvjson_test

import (
	"sync"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvjson"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Watchers are sent the same event at the same time, each with JSON of its own. Run it
// with -race to see that writing leaves the message alone.
func TestMarshalSharedMessage(t *testing.T) {
	event := &kvpb.Event{Kv: leased, PrevKv: leased}
	want, err := kvjson.Marshal(event)
	must.OK(t, err)
	text := string(want)
	var watchers sync.WaitGroup
	for range 4 {
		watchers.Go(func() {
			for range 100 {
				got, err := kvjson.Marshal(event)
				if err != nil || string(got) != text {
					t.Errorf("%s, %v, want %s", got, err, text)
				}
				clear(got)
			}
		})
	}
	watchers.Wait()
	if string(want) != text {
		t.Errorf("the first JSON has become %q", want)
	}
}
