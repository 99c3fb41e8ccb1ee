package flowcontrol

import (
	"context"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/natsbus/internal/natsx"
)

const (
	// A large message is read while fewer than uploadBytesMax are being read, and fewer than
	// uploadBytesShare of its owner's.
	uploadBytesMax   = 16 << 20
	uploadBytesShare = 12 << 20
	// After every backlogCheckBytes of large messages, the next ones wait for a backlog below backlogBytesMax.
	backlogCheckBytes = 4 << 20
	backlogBytesMax   = 16 << 20
	// uploadDelayMax is how long a slow upload, or a slow route, can delay other uploads. It ends neither.
	uploadDelayMax = time.Second
)

// Uploads bounds the large messages that a server reads at a time. The others wait in their clients'
// sockets. Without it, the server would read a message from every connection at once, faster than the
// node or a route can take them, and buffer them all.
type Uploads struct {
	// Reads is notified around each read from a client.
	Reads wait.Signal

	gate    *fair.Gate
	backlog func() int64

	mu        sync.Mutex // held while waiting for the backlog
	unchecked int64
}

// NewUploads returns the limit of one server. backlog returns the bytes of messages that it has read
// and not yet passed on.
func NewUploads(backlog func() int64) *Uploads {
	fits := func(own, all, _ int64) bool { return own < uploadBytesShare && all < uploadBytesMax }
	return &Uploads{Reads: wait.NewSignal(), gate: fair.NewGate(fits), backlog: backlog}
}

// Limit applies the limit to a client that is logging in.
func (u *Uploads) Limit(c server.ClientAuthentication, owner Owner) {
	sender := fair.Named(owner.String())
	var admitted *byte // the ID of the large message that is being read
	var leave func()
	natsx.InterceptReads(c, func(m natsx.Partial) {
		u.Reads.Notify()
		if admitted != nil && admitted != m.ID() {
			admitted = nil
			leave()
		}
		if admitted == nil && m.Size() > fair.LargeBytes {
			leave = u.enter(sender, m)
			admitted = m.ID()
		}
	})
}

// enter waits until the rest of a message may be read.
func (u *Uploads) enter(sender fair.Sender, m natsx.Partial) (leave func()) {
	size := int64(m.Size())
	if !u.gate.TryEnter(sender, size) {
		m.Without(func() { u.gate.Enter(context.Background(), sender, size) })
	}
	u.awaitBacklog(size)
	slow := time.AfterFunc(uploadDelayMax, func() { u.gate.Leave(sender, size) })
	return func() {
		if slow.Stop() {
			u.gate.Leave(sender, size)
		}
	}
}

func (u *Uploads) awaitBacklog(size int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.unchecked += size
	if u.unchecked < backlogCheckBytes {
		return
	}
	u.unchecked = 0
	ctx, cancel := context.WithTimeout(context.Background(), uploadDelayMax)
	defer cancel()
	wait.Until(ctx, func() bool { return u.backlog() < backlogBytesMax })
}
