package server

import (
	"slices"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/fair"
)

// identify returns the sender to which the request's use of the node's resources is charged. That is the principal if the
// principal is a user, and otherwise the client's connection. An anonymous part of a batch that names no sender is charged to the
// sender of the batch.
func (r *request) identify(principal string) fair.Sender {
	principal = chargedUser(principal)
	if b := r.batch(); b != nil && principal == "" && r.Msg.Header[api.HeaderSender] == nil {
		return b.Sender()
	}
	if principal == "" && r.identified.ID != 0 { // a connection is new only the first time that it is identified
		return r.identified
	}
	return fair.Identify(principal, r.Msg.Header, r.ReplyTo)
}

// chargedUser returns a principal that is a user, and "" for one that stands for many clients.
func chargedUser(principal string) string {
	if natsbus.Anonymous(principal) || principal == auth.Gateway {
		return ""
	}
	return principal
}

// connection returns a name for the client's connection, or "" if the connection is unknown. Unlike the result of Sender, this
// name can tell apart the connections of one user.
func (r *request) connection() string {
	if b := r.batch(); b != nil && r.Msg.Header[api.HeaderSender] == nil {
		return b.connection()
	}
	_, inProcess := r.to.(toService)
	return connectionOf(r.Msg.Header, r.ReplyTo, inProcess || r.From == auth.Anonymous)
}

// connectionOf names the connection of a request. ownReply says that reply is the client's own subject. The NATS server replaces
// that of a user.
func connectionOf(h nats.Header, reply string, ownReply bool) string {
	if name := h[api.HeaderSender]; len(name) > 0 {
		return name[0]
	}
	if ownReply {
		return fair.Inbox(reply)
	}
	return ""
}

// privileged reports whether root or one of Kvorum's services makes the request.
func (r *request) privileged(principal string, users *auth.View) bool {
	return r.service(principal) || slices.Contains(users.User(principal).GetRoles(), auth.Root)
}

// service reports whether one of Kvorum's services makes the request for itself, and not for one of its clients.
func (r *request) service(principal string) bool {
	_, local := r.to.(toGateway)
	forItself := principal == auth.Anonymous && r.Msg.Header[api.HeaderSender] == nil
	return principal == auth.System || (forItself && (local || r.From == auth.Gateway))
}

// Sender implements raftnode.Scheduled.
func (r *request) Sender() fair.Sender { return r.ticket.Sender() }

// HasAddedID implements waitingRequest.
func (r *request) HasAddedID() bool { return r.AddedID }

// Priority implements raftnode.Scheduled.
func (r *request) Priority() replica.Priority { return r.ticket.Priority() }

// Proposal returns a proposal of an encoded command, with the request's stamp, and with the sender and priority with which the
// request was admitted.
func (r *request) Proposal(entry []byte, deadline int64, tag any) replica.Proposal {
	return replica.Proposal{Command: r.stamped(entry), Deadline: deadline, Sender: r.Sender().Name, Priority: r.Priority(), Tag: tag}
}
