package sim

import (
	"slices"
	"strconv"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// receiver is a node's end of the delivery, as in services/node/internal/subscribers. The simulated nodes keep no history for it,
// so its streams meet compactions more often.
type receiver struct {
	n         *node
	b         *watching
	rules     *fanout.Receiver
	started   int64  // on the node's clock
	applied   int64  // the revision
	answering string // the fan-out that gets the requests of the node's clients
	checkedAt fanout.Instant
	timerAt   int64
}

func (n *node) startReceiver() {
	b := n.w.watching
	if b == nil {
		return
	}
	r := &receiver{n: n, b: b, started: n.now(), applied: n.machine.Published().Revision}
	r.rules = fanout.NewReceiver(strconv.FormatUint(n.id, 10), r.applied, uint64(n.time.wall(n.w.now)/us), r.subscribed)
	n.receiver = r
	r.update(func(fanout.Instant) {
		if l := n.w.leader(); l != nil && n.w.chance(50) { // the leader answers before the first client is admitted
			r.rules.Skip(api.End(l.machine.Published().Revision))
		}
	})
}

func (r *receiver) serves(k *conn) bool { return k.n == r.n && k.active && k.alive() }

func (r *receiver) subscribed(subject string) bool {
	return slices.ContainsFunc(r.b.conns, func(k *conn) bool { return r.serves(k) && k.wants(subject) })
}

// update calls the rules, and sets the timer of the next poll.
func (r *receiver) update(change func(now fanout.Instant)) {
	n := r.n
	change(fanout.Instant(n.now() - r.started))
	n.w.setTimer(&r.timerAt, n.time.when(r.started+int64(r.rules.Due())), n.later, func() { r.update(r.step) })
}

func (r *receiver) step(now fanout.Instant) {
	if now >= r.checkedAt+fanout.PollEvery/2 {
		r.checkedAt = now
		if slices.ContainsFunc(r.b.conns, func(k *conn) bool { return r.serves(k) && len(k.subjects) > 0 }) {
			r.rules.Subscribed(now)
		} else {
			r.rules.Unsubscribed(r.rules.Committed())
		}
	}
	if now >= r.rules.Due() {
		r.poll(now)
	}
}

func (r *receiver) poll(now fanout.Instant) {
	poll := r.rules.Poll(now, r.n.role.Leader != 0, r.n.role.Serving)
	r.answering = r.rules.FanOut(now)
	r.toFanouts(func(to *route) { to.f.streamer.answer(to, poll) })
}

func (r *receiver) toFanouts(arrive func(*route)) {
	for _, f := range r.b.fanouts {
		to := r.b.route(f, r.n)
		to.carry(&to.toFanout, &f.gate, func() { arrive(to) })
	}
}

func (r *receiver) roleChanged(elected bool) {
	r.update(r.poll)
	if elected {
		r.toFanouts(func(to *route) { to.f.again() })
	}
}

// published takes the node's new state. A snapshot has no events.
func (r *receiver) published(p *mvcc.Published, events []*kvpb.Event) {
	r.update(func(now fanout.Instant) {
		r.rules.Applied(events, p.Revision, len(events) > 0 && p.Unlisted.Revision <= r.applied, now)
		r.applied = p.Revision
	})
}

func (r *receiver) offer(o delivery.Offer) {
	r.update(func(now fanout.Instant) { r.rules.Offer(o, now) })
}

func (r *receiver) batch(b *delivery.Batch, messages []fanout.Message) {
	accepted := false
	r.update(func(now fanout.Instant) { accepted = r.rules.Batch(b, now) })
	if !accepted {
		return
	}
	if b.Compacted {
		r.n.w.tell("node %d disconnects its subscribers: the events after %v are compacted", r.n.id, b.After)
		r.n.w.report.CompactedStreams++
	}
	for _, k := range slices.Clone(r.b.conns) {
		switch {
		case !r.serves(k):
		case b.Compacted:
			k.closed()
		default:
			k.deliver(messages)
		}
	}
}
