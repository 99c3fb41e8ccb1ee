package sim

import (
	"slices"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/position"
)

// leaf is a leaf node with one subscriber, which does not notice that the link breaks and moves to another node. It models
// services/node/internal/subscribers, with one table that all nodes share at once, and with a history that is never compacted.
type leaf struct {
	*subscriber
	confirmed api.Position // its record in the table
}

func (b *watching) startLeaf() {
	l := &leaf{b.newSubscriber("behind a leaf link"), position.Future}
	l.record.Leaf = true
	l.connect()
}

// connect links the leaf node to any node, for a while.
func (l *leaf) connect() {
	b, w := l.b, l.b.w
	w.after(w.between(0, 2000), func() {
		n := w.nodes[w.rng.IntN(len(w.nodes))]
		if !n.admits() {
			l.connect()
			return
		}
		k := &conn{n: n, subjects: []string{l.record.Subject}, arrive: l.arrive}
		k.closed = func() {
			w.tell("the leaf link to node %d breaks", n.id)
			b.disconnect(k)
			l.connect()
		}
		b.connect(k, func() { l.connected(k) })
		w.after(w.between(10, 10_000), func() {
			if !k.broken && !w.ending {
				k.closed()
			}
		})
	})
}

// later has the node of a link do something after a while, unless the link is broken by then.
func (l *leaf) later(k *conn, d int64, do func()) {
	k.n.later(d, func() {
		if k.alive() {
			do()
		}
	})
}

func (l *leaf) connected(k *conn) {
	if !k.alive() {
		return
	}
	l.subscribed()
	r := k.n.receiver
	if start := r.rules.Position(); l.confirmed.After(start) {
		l.confirmed = start
	}
	l.later(k, l.b.w.between(0, 250), func() {
		r.update(func(fanout.Instant) { r.rules.Reopen() })
		l.resend(k, r.rules.Position())
	})
}

// resend sends the unconfirmed events up to a position that are the newest of their keys in the node's state.
func (l *leaf) resend(k *conn, through api.Position) {
	r := k.n.receiver
	if !k.n.belongs() { // a real node exits when it is removed
		k.closed()
		return
	}
	if r.applied < r.rules.Position().Revision {
		l.later(k, 50*ms, func() { l.resend(k, through) })
		return
	}
	l.b.w.tell("node %d resends the leaf node the keys of (%v, %v]", k.n.id, l.confirmed, through)
	var messages []fanout.Message
	seen := map[string]bool{}
	for _, e := range slices.Backward(l.b.events) {
		if at, key := position.Of(e), string(e.Kv.Key); at.After(l.confirmed) && at.Revision <= r.applied && !seen[key] {
			if seen[key] = true; !at.After(through) {
				messages = append(messages, fanout.Repeated(e))
			}
		}
	}
	slices.Reverse(messages)
	l.b.w.report.Resent += len(messages)
	k.deliver(messages)
	l.confirm(k)
}

// confirm regularly records the node's position, once the link has carried all that was sent before.
func (l *leaf) confirm(k *conn) {
	sent := k.n.receiver.rules.Position()
	k.down.send(func() { l.confirmed = sent })
	l.later(k, 1000*ms, func() { l.confirm(k) })
}
