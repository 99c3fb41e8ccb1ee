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
	number   int
	kept     bool // it has a message id
	fails    bool // the store refuses it, as for a failed comparison
	judged   int  // how often the store has judged it
	terms    []uint64
	verdicts int
	noEffect bool // its client was told that it had no effect
}

// message is an attempt or an answer on the network.
type message struct {
	id      uint64
	to      string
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
	lastSent          int // the number of the newest kept write that was sent in lastTerm
	lastTerm          uint64
	knownTerm         uint64
	seen              map[string]int // how often each case of interest has occurred
}

var nodes = []string{"self", "b", "c"}

func (m *model) arrive() {
	w := &write{number: len(m.writes) + 1, kept: m.rng.IntN(4) > 0, fails: m.rng.IntN(8) == 0}
	m.writes = append(m.writes, w)
	c := &Call[*write]{Request: w}
	if w.kept {
		c.RepeatUntil = m.now + int64(4*time.Second)
	}
	m.q.Add(m.now, c)
}

func (m *model) send() {
	to, attempts := m.q.Send(m.now)
	if m.lastTerm != m.knownTerm {
		m.lastTerm, m.lastSent = m.knownTerm, 0
	}
	for _, a := range attempts {
		w := a.Request
		switch {
		case w.verdicts > 0:
			m.t.Fatalf("write %d is sent after its verdict", w.number)
		case !w.kept && len(w.terms) > 0:
			m.t.Fatalf("write %d is repeated without a message id", w.number)
		case slices.Contains(w.terms, m.knownTerm):
			m.t.Fatalf("write %d is sent twice in the term %d", w.number, m.knownTerm)
		case m.q.Leader() != "" && w.number < m.lastSent:
			m.t.Fatalf("write %d is sent after write %d", w.number, m.lastSent)
		case len(w.terms) > 0 && m.now >= a.RepeatUntil:
			m.t.Fatalf("write %d is repeated after its time", w.number)
		}
		if m.q.Leader() != "" {
			m.lastSent = w.number
		}
		w.terms = append(w.terms, m.knownTerm)
		m.requests = append(m.requests, message{id: a.ID, to: to, write: w})
	}
}

// pick removes a message from the network, usually the oldest.
func (m *model) pick(from *[]message) (msg message, ok bool) {
	if len(*from) == 0 {
		return msg, false
	}
	i := 0
	if m.rng.IntN(5) == 0 {
		i = m.rng.IntN(len(*from))
	}
	msg = (*from)[i]
	*from = slices.Delete(*from, i, i+1)
	return msg, m.rng.IntN(20) > 0
}

// serve lets a node handle an attempt. A node that does not lead may pass it on to the leader.
func (m *model) serve() {
	msg, arrives := m.pick(&m.requests)
	if !arrives || m.down[msg.to] {
		return
	}
	w, luck := msg.write, m.rng.IntN(12)
	judges := false
	switch {
	case m.leader == "" || (msg.to != m.leader && luck < 8):
		msg.outcome = NotLeader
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
		w.judged++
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
	c, verdict := m.q.Answered(m.now, msg.id, msg.outcome)
	if (c == nil) != (verdict == Pending) || (c != nil && c.Request != msg.write) {
		m.t.Fatalf("the answer to write %d has the verdict %d, on %+v", msg.write.number, verdict, c)
	}
	if msg.outcome == Succeeded && msg.write.verdicts == 0 && verdict != Answer {
		m.t.Fatalf("the success of write %d is not passed on", msg.write.number)
	}
	if c != nil {
		m.tell(c.Request, verdict, verdict == Answer && (msg.outcome == Refused || msg.outcome == NotLeader))
	}
}

func (m *model) tell(w *write, verdict Verdict, noEffect bool) {
	w.verdicts++
	w.noEffect = noEffect
	m.seen[fmt.Sprintf("verdict %d, repeated %t", verdict, len(w.terms) > 1)]++
}

func (m *model) expire() {
	ended, _ := m.q.Expire(m.now, func(node string) bool { return !m.down[node] })
	for _, e := range ended {
		m.tell(e.Request, e.Verdict, e.Verdict == NoLeader)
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
	m.knownTerm = m.term
	m.q.Follow(m.now, m.leader, m.term)
}

func (m *model) run() {
	pass := func() { m.now += m.rng.Int64N(int64(400 * time.Millisecond)) }
	steps := []func(){m.arrive, m.arrive, m.send, m.send, m.serve, m.serve, m.serve, m.answer, m.answer, m.answer, m.expire, m.changeCluster, m.learn, pass}
	for range 600 {
		steps[m.rng.IntN(len(steps))]()
	}
	for range 100 { // without any answer, every call ends
		m.now += int64(time.Second)
		m.send()
		m.expire()
	}
	for len(m.requests) > 0 {
		m.serve()
	}
	for _, w := range m.writes {
		if w.verdicts != 1 || w.judged > 1 || (w.noEffect && w.judged > 0) {
			m.t.Fatalf("%+v", *w)
		}
	}
	if m.q.InFlight()+m.q.Unsent()+len(m.q.refused) > 0 {
		m.t.Fatalf("the queue is not empty: %+v", m.q)
	}
}

// Every write gets one verdict and takes effect at most once, and a write that is reported to have had no effect never has one.
func TestAgainstModel(t *testing.T) {
	seen := map[string]int{}
	for seed := range uint64(300) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := &model{t: t, rng: rand.New(rand.NewPCG(seed, 1)), q: New[*write]("self", 0), now: 1, down: map[string]bool{}, seen: seen}
			m.run()
		})
	}
	if len(seen) != 7 { // WithoutResults needs a repeat
		t.Errorf("not every verdict has occurred with and without a repeat: %v", seen)
	}
}
