package wire

import (
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
)

func TestTTLHeader(t *testing.T) {
	for in, want := range map[string]int64{"1500ms": 1500, "2m": 120_000, "1.5s": 1500, "1ms": 1} {
		h, err := parseHeaders(nats.Header{"Kv-Ttl": {in}}, api.HeaderTTL)
		must.OK(t, err)
		if got, err := h.ttl(); err != nil || got != want {
			t.Errorf("%q: %d %v", in, got, err)
		}
	}
	for _, bad := range []string{"", "0", "0s", "-1s", "soon", "5", "1us", "1.5ms"} {
		if got, err := (headers{{api.HeaderTTL, bad}}).ttl(); api.KindOf(err) != api.KindBadRequest || !strings.Contains(err.Error(), "100") {
			t.Errorf("%q: %d %v", bad, got, err)
		}
	}
}
