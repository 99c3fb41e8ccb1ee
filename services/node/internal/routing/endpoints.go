package routing

import (
	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/services/node/wire"
)

// Endpoints lists the operations for service discovery.
func Endpoints() []natsbus.Endpoint {
	list := []natsbus.Endpoint{
		{Name: wire.Status.Name, Subject: api.SubjectStatus, QueueGroup: queueNodes},
		{Name: wire.FeedLeader.Name, Subject: api.SubjectFeedLeader},
	}
	for _, op := range wire.Operations() {
		list = append(list, natsbus.Endpoint{Name: op.Name, Subject: op.Subjects[0], QueueGroup: queueNodes})
	}
	return list
}

// Announce answers service discovery until stop is called.
func (s *Router) Announce(version string, stats *natsbus.Stats) (stop func(), err error) {
	return natsbus.Announce(s.conn, natsbus.ServiceInfo{
		Name: "kvorum-node", ID: s.name, Version: version,
		Description: "Kvorum storage node: quorum writes and linearizable reads",
		Endpoints:   Endpoints(),
	}, stats.Endpoints)
}

// RefuseOrdered is for a node without a Router. It answers the ordered operations of that node's clients with an error. Otherwise
// the queue group would spread them over the other nodes, and so change their order.
func RefuseOrdered(nc *nats.Conn, refusal error) error {
	refuse := natsbus.WithValidReply(func(m *nats.Msg) { RespondError(m, refusal) })
	for _, op := range wire.Operations() {
		if !op.Ordered {
			continue
		}
		for _, subject := range op.Subjects {
			for _, from := range []string{"", natsbus.As("*")} {
				if _, err := nc.QueueSubscribe(from+subject, queueNodes, refuse); err != nil {
					return err
				}
			}
		}
	}
	return nc.Flush()
}

// RespondError replies with an error to a message that is refused before it is parsed.
func RespondError(m *nats.Msg, err error) {
	_, e := wire.ErrorAnswer(err)
	a, _ := wire.ErrorAnswer(e.Shortened(min(api.ReplyMaxBytes(m.Header), api.MaxErrorBytes)))
	_ = m.RespondMsg(&nats.Msg{Header: a.Header, Data: a.Body})
}
