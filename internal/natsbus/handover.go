package natsbus

import (
	"strings"

	"github.com/kvorum/kvorum/internal/natsbus/internal/handover"
	"github.com/kvorum/kvorum/libs/api"
)

// SendClientsAway closes the listeners for good, and moves the clients that do not repeat their requests to other servers: see
// package handover. It returns within a second. It does nothing if there is no such client or no other server. A second call
// moves the clients that have made their first request since. This process must go on answering requests, and then call FinishHandover on the same goroutine.
func (b *ClientBus) SendClientsAway() {
	b.PacePlainWrites(nil) // the writes that wait in a socket would be lost with it
	if b.Routes() == 0 {
		return
	}
	var ids []uint64
	for _, c := range b.Connections() {
		if !isOwnClient(c.Name) && !c.Backlogged {
			ids = append(ids, c.ID)
		}
	}
	if len(ids) == 0 {
		return
	}
	if b.handover == nil {
		b.handover = handover.Prepare(b.server.NATS, b.server.Password, ids)
		// Lame duck mode is the only API that closes the listeners. Its grace period outlasts the process.
		b.logins.Leafs.Close()
		go b.server.NATS.LameDuckShutdown()
	}
	b.handover.SendAway(ids)
}

// isOwnClient reports whether a connection has the default name of one of Kvorum's own clients.
func isOwnClient(name string) bool {
	return strings.HasSuffix(name, api.SelfFailover) || strings.HasPrefix(name, "kvorum-python-") || strings.HasPrefix(name, "kvorum-js-")
}

// AwaitHandover waits until the clients of SendClientsAway have the replies that were sent so far, for up to 4 s from its first
// call. It is for a server that is about to lose its routes.
func (b *ClientBus) AwaitHandover() {
	if b.handover != nil {
		b.handover.Await(func() bool { return b.Routes() > 0 })
	}
}

// FinishHandover closes all connections but the routes, and waits until the clients of SendClientsAway have their replies, for up
// to 4 s from its first call. Only Close may follow.
func (b *ClientBus) FinishHandover() {
	if b.handover == nil {
		return
	}
	b.closeOwn()
	for _, c := range b.Connections() {
		b.Disconnect(c.ID)
	}
	anyNodeServes := func() bool { return b.Interest(api.SubjectStatus) }
	if left := b.handover.Finish(anyNodeServes); left > 0 {
		b.server.Log.Info("stopping: some clients have not reconnected to another node, and get no reply to their last request", "clients", left)
	}
}
