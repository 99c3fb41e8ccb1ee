package virtualtime

import (
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// The default timeout does not end the wait for disk space, provided that the compaction is under way.
func TestPhysicalCompactionOutlastsDefaultTimeout(t *testing.T) {
	underWay := &kvpb.StatusResponse{Ready: true, Compacted: 7}
	for name, c := range map[string]struct {
		physical bool
		status   *kvpb.StatusResponse
		options  []client.Option
		want     api.Kind
	}{
		"under way":    {true, underWay, nil, ""},
		"not physical": {false, underWay, nil, api.KindTimeout},
		"own timeout":  {true, underWay, []client.Option{client.Timeout(client.DefaultTimeout)}, api.KindTimeout},
		"not applied":  {true, &kvpb.StatusResponse{Ready: true, Compacted: 6}, nil, api.KindTimeout},
		"not ready":    {true, &kvpb.StatusResponse{Compacted: 7}, nil, api.KindTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, &server.Options{}, func(t *testing.T, s pipes) {
				nc, done, ids := connect.NATS(t, url, s.option()), time.Now().Add(5*client.DefaultTimeout), map[string]bool{}
				must.In(t).Get(nc.Subscribe(api.SubjectStatus, func(m *nats.Msg) { _ = m.Respond(must.In(t).Get(proto.Marshal(c.status))) }))
				must.In(t).Get(nc.Subscribe(api.SubjectCompact, func(m *nats.Msg) {
					if ids[m.Header.Get(api.HeaderMsgID)] = true; len(ids) > 1 {
						t.Errorf("the attempts have different message ids: %v", ids)
					}
					if time.Now().After(done) {
						_ = m.Respond(must.In(t).Get(proto.Marshal(&kvpb.CompactResponse{Compacted: 7})))
					}
				}))
				must.OK(t, nc.Flush())
				cl := connect.Client(t, url, append(c.options, client.NATS(s.option()))...)
				if got, err := cl.Compact(t.Context(), 7, c.physical); api.KindOf(err) != c.want || err == nil && got != 7 {
					t.Errorf("compacted to %d: %v, want %q", got, err, c.want)
				}
			})
		})
	}
}
