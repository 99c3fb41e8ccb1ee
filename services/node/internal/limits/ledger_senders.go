package limits

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/usage"
)

const (
	// sendersMax bounds the connections whose requests are counted separately during one Ledger.Sample.
	sendersMax = 8192
	// leaseSendersMax bounds the leases for which the requesting connection is remembered. prunePause is the least time between
	// two attempts to make room by forgetting leases that have ended.
	leaseSendersMax = 32_768
	prunePause      = 10 * time.Second
)

// senderCounters identifies a connection by the name that its requests carry, because a request may be answered on a node other than the
// one that has the connection. The user is part of the identity, so a client can only pose as another connection of its own user.
// Connection is empty for the requests that name none, as those of a user's stock NATS client.
type senderCounters struct{ User, Connection string }

func newSenderCounters(user, connection string) senderCounters {
	return senderCounters{user, usage.Clip(connection)}
}

// bySender has the cost of each sender.
type bySender map[senderCounters]*kvpb.Usage

func (b bySender) entryOf(s senderCounters) *kvpb.Usage {
	if b[s] == nil {
		b[s] = new(kvpb.Usage)
	}
	return b[s]
}

// senderWindow counts the requests of each connection while Ledger.Sample is measuring.
type senderWindow struct {
	mu sync.Mutex
	// counts has at most sendersMax entries. close sets it to nil, so that a request that still has a pointer to this window
	// cannot change the result afterwards.
	counts bySender
}

func (w *senderWindow) count(s senderCounters, refused bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	u := w.counts[s]
	if u == nil {
		if w.counts == nil || len(w.counts) >= sendersMax {
			return
		}
		u = w.counts.entryOf(newSenderCounters(s.User, s.Connection))
	}
	u.Requests++
	if refused {
		u.Refusals++
	}
}

// close ends the counting, and hands the counts to the caller.
func (w *senderWindow) close() (counts bySender) {
	w.mu.Lock()
	defer w.mu.Unlock()
	counts, w.counts = w.counts, nil
	return counts
}

// leaseSenders remembers which connection asked for each lease that this node has granted. The replicated state records only a
// lease's user.
type leaseSenders struct {
	state func() *mvcc.Published

	mu sync.Mutex
	// by has at most leaseSendersMax entries, by the id of the lease. It includes leases that have
	// ended since the last call of prune.
	by       map[int64]senderCounters
	prunedAt time.Time // when add last started prune
}

// add remembers the sender of a lease. If there is no room, the lease is shown without a connection.
func (l *leaseSenders) add(id int64, s senderCounters) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.by) < leaseSendersMax {
		l.by[id] = s
	} else if time.Since(l.prunedAt) > prunePause {
		l.prunedAt = time.Now()
		go l.prune()
	}
}

// prune forgets the leases that have ended, and returns the others.
func (l *leaseSenders) prune() map[int64]senderCounters {
	l.mu.Lock()
	ids := slices.Collect(maps.Keys(l.by))
	l.mu.Unlock()
	if len(ids) == 0 {
		return nil
	}
	alive, _ := l.state().HasLeases(ids) // a storage error gives no results, and stops the node
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, exists := range alive {
		if !exists {
			delete(l.by, ids[i])
		}
	}
	return maps.Clone(l.by)
}
