package feed

import (
	"context"

	"github.com/nats-io/nats.go"
)

// HeaderFollower names the reader of the feed (see Follower) that sends a poll. The header does not begin with "Kv-", because
// nodes of earlier releases refuse unknown headers with that prefix.
const HeaderFollower = "Kvorum-Follower"

// ContinuousBackup is the prefix of the names under which continuous backups read the feed (see Named). kvorum status warns when
// a reader with such a name stops polling.
const ContinuousBackup = "continuous backup "

// Named returns a connection whose polls carry the name of the program that reads the feed. For a limited time, the nodes then
// keep the events after the position of that reader's latest poll, even if the events are compacted. The nodes do so only for a
// gateway, and for a user who may take backups. The name must be unique among the running readers.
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
