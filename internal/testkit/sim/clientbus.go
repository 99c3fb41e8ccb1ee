package sim

import (
	"slices"
	"strings"

	"github.com/kvorum/kvorum/internal/core/fanout"
)

// line carries things one way between two processes, in order, each a little
// later. What is under way when it breaks is lost.
type line struct {
	w     *world
	up    bool
	life  int
	last  int64 // when the newest arrives
	delay int64
}

func (l *line) send(do func()) {
	if !l.up {
		return
	}
	life := l.life
	l.last = max(l.last, l.w.now+l.delay+l.w.rng.Int64N(2*ms))
	l.w.after(l.last-l.w.now, func() {
		if l.life == life {
			do()
		}
	})
}

func (l *line) cut() { l.up, l.life = false, l.life+1 }

// gate lets what arrives at a process through to it, in order, while it runs;
// what comes while it is stopped waits.
type gate struct {
	w       *world
	running func() bool // it is up and not stopped
	life    func() int  // counts its starts
	waiting []func()
	waits   int // the life that waiting is of
}

func (g *gate) pass(do func()) {
	life := g.life()
	if g.waits != life {
		g.waiting = nil // gone with the process
	}
	if len(g.waiting) == 0 && g.running() {
		do()
		return
	}
	if g.waiting = append(g.waiting, do); len(g.waiting) == 1 {
		g.waits = life
		g.watch(life)
	}
}

// watch looks now and then whether the process goes on.
func (g *gate) watch(life int) {
	g.w.after(10*ms, func() {
		switch {
		case g.waits != life: // another waits now
		case g.life() != life:
			g.waiting = nil
		case !g.running():
			g.watch(life)
		default:
			waiting := g.waiting
			g.waiting = nil
			for _, do := range waiting {
				do()
			}
		}
	})
}

// route connects the client bus of a fan-out replica with that of a node.
type route struct {
	f                *fan
	n                *node
	toNode, toFanout line
	// known are the connections at the node that the replica's server knows the
	// subscriptions of. It is replaced, never changed.
	known []*conn
	// lossy: until then, half of its polls, offers and batches are lost, late or repeated.
	lossy int64
}

// carry sends a poll, an offer or a batch along one of the route's lines. Before healing, it may be lost, late or repeated.
func (r *route) carry(l *line, to *gate, arrive func()) {
	w := r.f.w
	send := func() { l.send(func() { to.pass(arrive) }) }
	percent := int(w.o.DeliveryFaults)
	if w.now < r.lossy {
		percent = 50
	}
	if w.ending || !w.chance(percent) {
		send()
		return
	}
	delay := w.between(0, []int64{5, 300, 3000}[w.rng.IntN(3)])
	switch w.rng.IntN(3) {
	case 0: // lost
	case 1:
		w.after(delay, send)
	case 2:
		send()
		w.after(delay, send)
	}
}

func (r *route) up() bool { return r.toNode.up }

// connect makes the route work; the node tells what is subscribed at it.
func (r *route) connect() {
	if r.up() || !r.f.up || !r.n.up {
		return
	}
	r.toNode.up, r.toFanout.up = true, true
	for _, c := range r.f.b.conns {
		if c.n == r.n {
			r.subscribe(c)
		}
	}
}

func (r *route) subscribe(c *conn) {
	r.toFanout.send(func() {
		r.f.gate.pass(func() { r.known = append(r.known[:len(r.known):len(r.known)], c) })
	})
}

func (r *route) cut() {
	r.toNode.cut()
	r.toFanout.cut()
	r.known = nil
}

// reconnect is how long NATS servers wait before they connect again where a route
// is configured; one that they have learned of comes back at once.
const reconnect = 1000 * ms

// broken takes that the route is cut; it comes back by itself.
func (r *route) broken() {
	r.cut()
	wait := r.f.w.between(5, 100)
	if r.f.w.chance(50) {
		wait += reconnect
	}
	r.f.w.after(wait, func() { r.retry() })
}

func (r *route) retry() {
	if r.up() || r.f.isolated || !r.f.up || !r.n.up {
		return
	}
	r.connect()
}

// conn is one connection of a client with a node's client bus.
type conn struct {
	n        *node
	life     int // of the node
	arrive   func([]fanout.Message)
	closed   func()   // tells the client that the node has closed it; the client calls disconnect
	subjects []string // of the subscriptions; one ends in ">"
	down     line     // to the client
	requests line     // from it
	broken   bool
	active   bool // the node has its subscriptions
}

// alive reports whether neither side has ended the connection.
func (c *conn) alive() bool { return !c.broken && c.n.up && c.n.life == c.life }

// connect opens a connection, and calls subscribed when its node has the subscriptions. The fan-outs learn of them later.
func (b *watching) connect(k *conn, subscribed func()) {
	k.life, k.down, k.requests = k.n.life, line{w: b.w, up: true}, line{w: b.w, up: true}
	b.conns = append(b.conns, k)
	announce := func() {
		for _, f := range b.fanouts {
			if r := b.route(f, k.n); r.up() && !k.broken {
				r.subscribe(k)
			}
		}
	}
	k.requests.send(func() {
		b.gates[k.n].pass(func() {
			k.active = true
			subscribed()
			r := k.n.receiver
			if r != nil && b.w.chance(80) { // it is not told of every subscription
				r.update(r.rules.Subscribed)
			}
			if r != nil && b.w.chance(20) {
				b.w.after(b.w.between(0, 1000), announce)
			} else {
				announce()
			}
		})
	})
}

func (b *watching) disconnect(k *conn) {
	k.broken = true
	k.down.cut()
	k.requests.cut()
	same := func(other *conn) bool { return other == k }
	b.conns = slices.DeleteFunc(b.conns, same)
	for _, f := range b.fanouts {
		r := b.route(f, k.n)
		r.known = slices.DeleteFunc(slices.Clone(r.known), same)
	}
}

// wants tells whether a message is subscribed to.
func (c *conn) wants(subject string) bool {
	for _, s := range c.subjects {
		if prefix, ok := strings.CutSuffix(s, ">"); ok && strings.HasPrefix(subject, prefix) || s == subject {
			return true
		}
	}
	return false
}

// deliver takes what the fan-out published.
func (c *conn) deliver(batch []fanout.Message) {
	if c.broken {
		return
	}
	var mine []fanout.Message
	for _, m := range batch {
		if c.wants(m.Subject) {
			mine = append(mine, m)
		}
	}
	if len(mine) > 0 {
		c.down.send(func() { c.arrive(mine) })
	}
}
