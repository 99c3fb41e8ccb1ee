package resend

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// write is what the model knows of a client's request.
type write struct {
	number       int
	kept         bool // it has a message id
	fails        bool // the store refuses it, as for a failed comparison
	judged       int  // how often the store has judged it
	attempts     int
	deferred     int // how many of those were answered with Deferred
	source       int
	revision     int64 // at which it was applied
	acknowledged bool
	verdicts     int
	noEffect     bool // its client was told that it had no effect
}

// message is an attempt or an answer on the network.
type message struct {
	id      uint64
	to      string
	term    uint64
	write   *write
	outcome Outcome
}

// model is a node's queue, a cluster whose leaders fail, and a network that loses, delays and repeats messages.
type model struct {
	t   *testing.T
	rng *rand.Rand
	q   *Queue[*write]
	now int64

	leader string
	term   uint64
	down   map[string]bool

	writes            []*write
	requests, answers []message
	revision          int64
	seen              map[string]int // how often each case of interest has occurred
}

var nodes = []string{"self", "b", "c"}

func (m *model) arrive() {
	w := &write{number: len(m.writes) + 1, source: m.rng.IntN(2), kept: m.rng.IntN(4) == 0, fails: m.rng.IntN(8) == 0}
	m.writes = append(m.writes, w)
	m.q.Add(m.now, &Call[*write]{
		Request: w, Source: &Source{Connection: fmt.Sprint(w.source)}, Bytes: streamWindow / 4, Idempotent: w.kept, MayAddID: m.rng.IntN(4) > 0,
		Timeout: 4 * time.Second, LeaderWait: 2 * time.Second, QueueWait: time.Second,
	})
}

func (m *model) send() {
	to, term := m.q.Leader()
	for _, a := range m.q.Send(m.now) {
		w := a.Request
		switch {
		case w.verdicts > 0:
			m.t.Fatalf("write %d is sent after its verdict", w.number)
		case !w.kept && w.attempts > w.deferred:
			m.t.Fatalf("write %d is repeated without a message id", w.number)
		case w.attempts > 0 && a.Waited >= a.Timeout:
			m.t.Fatalf("write %d is repeated after its time", w.number)
		}
		w.attempts, w.kept = w.attempts+1, w.kept || a.AddID
		m.requests = append(m.requests, message{id: a.ID, to: to, term: term, write: w})
	}
}

// pick removes a message from the network, which may lose it. Only answers overtake each other.
func (m *model) pick(from *[]message) (msg message, ok bool) {
	if len(*from) == 0 {
		return msg, false
	}
	i := 0
	if from == &m.answers && m.rng.IntN(5) == 0 {
		i = m.rng.IntN(len(*from))
	}
	msg = (*from)[i]
	*from = slices.Delete(*from, i, i+1)
	return msg, m.rng.IntN(20) > 0
}

// serve lets a node handle an attempt.
func (m *model) serve() {
	msg, arrives := m.pick(&m.requests)
	if !arrives || m.down[msg.to] {
		return
	}
	w, luck := msg.write, m.rng.IntN(16)
	judges := false
	switch {
	case msg.to != m.leader || msg.term != m.term || luck == 3:
		msg.outcome = Deferred
		w.deferred++
	case luck == 0:
		msg.outcome = Refused
	case luck == 1:
		msg.outcome, judges = Uncertain, m.rng.IntN(2) == 0
	case luck == 2:
		msg.outcome, judges = Interrupted, true
	case w.fails:
		msg.outcome, judges = Failed, true
	case w.judged > 0 && w.kept && luck > 6:
		msg.outcome = Omitted
	default:
		msg.outcome, judges = Succeeded, true
	}
	if judges && (!w.kept || w.judged == 0) {
		m.revision++
		w.judged, w.revision = w.judged+1, m.revision
	}
	m.answers = append(m.answers, msg)
}

func (m *model) answer() {
	msg, arrives := m.pick(&m.answers)
	if !arrives {
		return
	}
	if m.rng.IntN(10) == 0 {
		m.answers = append(m.answers, msg)
	}
	c, verdict := m.q.Answered(m.now, msg.id, msg.outcome, msg.write.revision)
	if (c == nil) != (verdict == Pending) || (c != nil && c.Request != msg.write) {
		m.t.Fatalf("the answer to write %d has the verdict %d, on %+v", msg.write.number, verdict, c)
	}
	if msg.outcome == Succeeded && msg.write.verdicts == 0 && verdict == Pending {
		m.t.Fatalf("the success of write %d is not passed on", msg.write.number)
	}
	if c != nil {
		m.tell(c.Request, verdict, verdict == Answer && (msg.outcome == Refused || msg.outcome == Deferred))
		c.Request.acknowledged = c.Request.acknowledged || (verdict == Answer && msg.outcome == Succeeded)
	}
}

func (m *model) tell(w *write, verdict Verdict, noEffect bool) {
	w.verdicts++
	w.noEffect, w.acknowledged = noEffect, verdict == WithoutResults
	m.seen[fmt.Sprintf("verdict %d, repeated %t", verdict, w.attempts > 1)]++
}

func (m *model) expire() {
	ended, _ := m.q.Expire(m.now, func(node string) bool { return !m.down[node] })
	for _, e := range ended {
		m.tell(e.Request, e.Verdict, e.Verdict == NoEffect || e.Verdict == Unsent)
	}
}

func (m *model) changeCluster() {
	other := nodes[1+m.rng.IntN(2)]
	switch m.rng.IntN(4) {
	case 0:
		m.down[other] = !m.down[other]
	case 1:
		m.q.Disconnected(m.now, other)
	case 2:
		m.leader = ""
	default:
		m.leader, m.term = nodes[m.rng.IntN(len(nodes))], m.term+1
	}
}

// learn tells the queue of the leader, or that this node has lost sight of it.
func (m *model) learn() {
	if m.leader == "" || m.rng.IntN(6) == 0 {
		m.q.Follow(m.now, "", m.term)
		return
	}
	m.q.Follow(m.now, m.leader, m.term)
}

func (m *model) run() {
	pass := func() { m.now += m.rng.Int64N(int64(400 * time.Millisecond)) }
	steps := []func(){m.arrive, m.arrive, m.send, m.send, m.serve, m.serve, m.serve, m.answer, m.answer, m.answer, m.expire, m.learn, m.learn, pass}
	for range 600 {
		if steps[m.rng.IntN(len(steps))](); m.rng.IntN(20) == 0 {
			m.changeCluster()
		}
	}
	for range 100 { // without any answer, every call ends
		m.now += int64(time.Second)
		m.send()
		m.expire()
	}
	for len(m.requests) > 0 {
		m.serve()
	}
	var newest [2]int64
	for _, w := range m.writes {
		if w.acknowledged {
			if w.revision < newest[w.source] {
				m.t.Fatalf("%+v is acknowledged after revision %d", *w, newest[w.source])
			}
			newest[w.source] = w.revision
		}
		if w.verdicts != 1 || w.judged > 1 || (w.noEffect && w.judged > 0) {
			m.t.Fatalf("%+v", *w)
		}
	}
	if m.q.InFlight()+len(m.q.backlog)+len(m.q.streams) > 0 || m.q.bytes != 0 {
		m.t.Fatalf("the queue is not empty: %+v", m.q)
	}
}

// Every write gets one verdict and takes effect at most once, and a write that is reported to have had no effect never has one.
// The acknowledged writes of a connection keep their order.
func TestAgainstModel(t *testing.T) {
	seen := map[string]int{}
	for seed := range uint64(1000) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := &model{t: t, rng: rand.New(rand.NewPCG(seed, 1)), q: New[*write]("self", 0), now: 1, down: map[string]bool{}, seen: seen}
			m.run()
		})
	}
	if len(seen) != 8 { // WithoutResults needs a repeat, and Unsent excludes one
		t.Errorf("not every verdict has occurred with and without a repeat: %v", seen)
	}
}
