package server

import (
	"cmp"
	"strconv"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/services/node/wire"
)

// destination is where the reply to a request goes: one of the types below, or a part of a batch.
type destination interface {
	// deliver must not block.
	deliver(*request, wire.Answer)
}

// largeReplyBytes is the size above which unread replies can quickly exhaust the node's memory.
const largeReplyBytes = 16 << 10

// toBus publishes the reply on the request's reply subject.
type toBus struct{}

func (toBus) deliver(r *request, a wire.Answer) {
	if r.Msg.Reply != "" {
		if len(a.Body) > largeReplyBytes {
			r.server.Clients.NotifyLargeReply()
		}
		_ = r.Msg.RespondMsg(r.server.message(a)) // fails only if the connection is closing
	}
}

// toGateway passes the reply to the etcd gateway in this process. The channel must have room for it.
type toGateway chan *nats.Msg

func (c toGateway) deliver(r *request, a wire.Answer) { c <- r.server.message(a) }

// toService passes the reply to a callback of a service in this process, such as the KeyValue API. Such a reply lacks the headers
// that name the node and the term.
type toService func(*nats.Msg)

func (done toService) deliver(_ *request, a wire.Answer) {
	done(&nats.Msg{Header: a.Header, Data: a.Body})
}

// message returns an answer as a message that names the node and the cluster.
func (s *Server) message(a wire.Answer) *nats.Msg {
	header := s.withNode(a.Header)
	header[api.HeaderClusterUID] = []string{cmp.Or(s.Raft.State().Roster.GetUid(), api.NoClusterUID)}
	return &nats.Msg{Header: header, Data: a.Body}
}

// withNode adds this node's name and term to the header of an answer.
func (s *Server) withNode(header nats.Header) nats.Header {
	if header == nil {
		header = nats.Header{}
	}
	header[api.HeaderNode] = []string{api.HeaderText(s.Data.Name)}
	header[api.HeaderTerm] = []string{strconv.FormatUint(s.Raft.Role().Term, 10)}
	return header
}
