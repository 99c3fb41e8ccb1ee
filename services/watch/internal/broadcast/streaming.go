package broadcast

import (
	"context"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/feed"
)

// streaming is the connection of a replica's feed. Only the replica that publishes streams, and
// only from the leader: a standby prefers few, large pages.
type streaming struct{ r *replica }

// RequestMsgWithContext implements feed.Conn.
func (s streaming) RequestMsgWithContext(ctx context.Context, m *nats.Msg) (*nats.Msg, error) {
	if s.r.holding.Load() && m.Subject == feed.SubjectLeader {
		return s.r.Nodes.Checked(s.r.stream.Poll(ctx, m))
	}
	s.r.stream.Close()
	return s.r.Nodes.RequestMsgWithContext(ctx, m)
}

// pollAgain abandons the poll or stream in progress, after a change of leader or routes.
func (r *replica) pollAgain() {
	r.stream.Reset()
	r.feed.Again()
}
