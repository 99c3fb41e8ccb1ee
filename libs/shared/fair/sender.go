// Package fair divides shared resources, such as memory and workers, among the senders of requests. A sender is a user while
// authentication is enabled, and otherwise a connection.
//
//	Pool       bounds what is in use, and refuses a sender's excess
//	Queue      serves senders round-robin
//	Semaphore  limits concurrency, and admits waiting senders round-robin
//	Gate       does the same by a rule that depends on what each sender holds
//	Uploads    is the Gate at which large requests wait before they are read
//
// The package protects against faulty clients, not malicious ones: while authentication is disabled, a client can pose as many
// senders.
package fair

import (
	"hash/maphash"
	"strings"
	"sync/atomic"

	"github.com/kvorum/kvorum/libs/api"
)

const (
	// nameBytesMax bounds the name of a connection, which its client chooses.
	nameBytesMax = 128
	// inboxProcessChars is the length of the prefix that all inboxes of a process share.
	inboxProcessChars = 12
	// seenSlots is the size of the tables seenOnce and seenAgain, which remember the connections that have sent requests.
	seenSlots = 1 << 15
	// newID is the Sender.ID that all connections share for their first request.
	newID = 1
)

// Sender identifies the user or connection whose share a request uses.
type Sender struct {
	// Name is a user's principal or the name of a connection.
	Name string
	// ID is equal for requests that draw on the same share. It is valid in this process only.
	ID uint64
}

var seed = maphash.MakeSeed()

// Named returns the sender with a name that is known to be stable, such as a user's principal.
func Named(name string) Sender { return Sender{name, maphash.String(seed, name)} }

// New reports whether the sender is a connection that is seen for the first time. All such first requests draw on one share, so a
// client that uses an unrelated inbox for each request counts as one sender, not many.
func (s Sender) New() bool { return s.ID == newID }

// Identify returns the sender of a request. user is the principal of an authenticated user, or
// empty. Call it once for each request.
func Identify(user string, header map[string][]string, reply string) Sender {
	if user != "" {
		return Named(user)
	}
	if name := header[api.HeaderSender]; len(name) > 0 {
		return Connection(name[0])
	}
	return Connection(Inbox(reply))
}

// Connection returns the sender of a request on the connection with this name.
func Connection(name string) Sender {
	s := Named(name[:min(len(name), nameBytesMax)])
	if name != "" && !seenBefore(s.ID) {
		s.ID = newID
	}
	return s
}

// Inbox derives a name for a NATS connection from a request's reply subject, so the name is the same at every node. The name is
// the part that the connection's reply subjects share: clients either append a token to one inbox, or create inboxes that start
// with the same characters. Requests without a reply subject get the empty name.
func Inbox(reply string) string {
	last := strings.LastIndexByte(reply, '.')
	if strings.IndexByte(reply, '.') < last {
		return reply[:last]
	}
	return reply[:min(len(reply), last+1+inboxProcessChars)]
}

// seenOnce and seenAgain are direct-mapped caches of IDs. A name that is used only once enters only seenOnce, so it cannot evict
// a connection that is in use.
var seenOnce, seenAgain [seenSlots]atomic.Uint32

func seenBefore(id uint64) bool {
	tag, again := uint32(id>>32)|1, &seenAgain[id%seenSlots]
	if again.Load() == tag {
		return true
	}
	if seenOnce[id/seenSlots%seenSlots].Swap(tag) != tag {
		return false
	}
	again.Store(tag)
	return true
}
