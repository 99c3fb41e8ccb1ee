package server

import (
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/services/node/wire"
)

func TestWaitingForARemovalIsBlamedOnDiskSpaceOnlyIfThatIsTrue(t *testing.T) {
	st := openEmptyStore(t)
	refusal := api.Errorf(api.KindUnavailable, `a deletion or purge of the bucket "b" is still removing keys: try again. `+
		"If this lasts, a node lacks disk space: add some, or run kvorum defrag --compact")
	for name, full := range map[string]bool{"with space": false, "without space": true} {
		t.Run(name, func(t *testing.T) {
			s := newTestServer(t, st)
			if full {
				s.fillDisk()
			}
			var reply *nats.Msg
			r := s.fromBus(wire.Find(get("a").Subject), get("a"))
			r.to = toService(func(m *nats.Msg) { reply = m })
			r.Fail(refusal)
			must.Equal(t, strings.Contains(api.ParseError(reply.Header, reply.Data).Message, "disk space"), full)
		})
	}
}
