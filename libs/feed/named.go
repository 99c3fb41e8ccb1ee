package feed

import (
	"context"

	"github.com/nats-io/nats.go"
)

// HeaderFollower names the follower that sends a poll. It does not begin with "Kv-", because nodes of earlier releases refuse
// unknown headers with that prefix.
const HeaderFollower = "Kvorum-Follower"

// ContinuousBackup is the prefix of the follower names of continuous backups. kvorum status warns when such a follower stops
// polling.
const ContinuousBackup = "continuous backup "

// Named returns a connection whose polls name their follower. For a limited time, the nodes then keep
// the events after the position of its latest poll, even if they are compacted. They do so only for a
// gateway, and for a user who may take backups. The name must be unique among the running followers.
func Named(nc Conn, name string) Conn { return withHeader{nc, HeaderFollower, name} }

// withHeader adds a header to every request.
type withHeader struct {
	conn        Conn
	name, value string
}

// RequestMsgWithContext implements Conn.
func (n withHeader) RequestMsgWithContext(ctx context.Context, m *nats.Msg) (*nats.Msg, error) {
	if m.Header == nil {
		m.Header = nats.Header{}
	}
	m.Header.Set(n.name, n.value)
	return n.conn.RequestMsgWithContext(ctx, m)
}
