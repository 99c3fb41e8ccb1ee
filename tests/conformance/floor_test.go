package conformance

import (
	"bytes"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/relay"
	"github.com/kvorum/kvorum/libs/api"
)

func TestIDFloor(t *testing.T) {
	t.Parallel()
	for _, l := range libraries() {
		if l.example == nil {
			t.Run(l.name, func(t *testing.T) {
				l.require(t)
				runScenarios(t, l, map[string]scenario{"expired": expiredFloor}, 1)
			})
		}
	}
}

// expiredFloor has the node refuse every write whose client has no floor, as it does once it has evicted an id. The
// library must take the floor of the refusal, and keep it for its next write.
func expiredFloor(s *scene) error {
	header := api.HeaderRequestFloor + ": "
	var refused, without atomic.Int64
	line := relay.StartFiltered(s.t, strings.TrimPrefix(s.cluster.URLs[0], "nats://"), relay.Link{}, relay.Filter{
		ReadFrame: readFrame,
		Pass: func(_ *relay.Conn, _ relay.Direction, frame []byte) bool {
			if i := bytes.Index(frame, []byte(header+api.NoIDFloor)); i >= 0 {
				copy(frame[i:], header+"x.11") // of another cluster
				refused.Add(1)
			} else if bytes.Contains(frame, []byte(api.HeaderMsgID)) && !bytes.Contains(frame, []byte(header)) {
				without.Add(1)
			}
			return true
		},
	})
	d, put := s.connectTo(command{Servers: "nats://" + line.Address}), command{Op: "put", Key: []byte("/floor"), Value: []byte("x")}
	s.ok(d.do(put))
	first := refused.Load()
	s.ok(d.do(put))
	if first == 0 || refused.Load() != first || without.Load() != 0 {
		return fmt.Errorf("the two puts had %d and %d attempts refused, and %d lacked the header", first, refused.Load()-first, without.Load())
	}
	return nil
}
