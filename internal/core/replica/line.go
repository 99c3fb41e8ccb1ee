package replica

import (
	"slices"
	"sort"
)

// line is the queue of proposals that are not in a log entry yet. It implements fair queueing among senders, weighted by bytes:
// each proposal gets a virtual finish time, called its turn, and proposals are served in that order.
//
// So a write of an idle sender goes ahead of all but the first write of a busy sender, and a full queue drops the busy sender's
// writes. Each sender's writes stay in order, except that urgent writes go ahead of all others.
type line struct {
	waiting []queued // sorted by their virtual finish times
	bytes   int
	turn    int64            // the current virtual time: the bytes served so far to a sender that always has a proposal waiting
	newest  map[string]int64 // for each sender, the virtual finish time of its newest waiting proposal
}

type queued struct {
	Proposal
	turn int64
}

// lineKeptMax is the largest capacity that the queue of proposals keeps allocated while it is empty.
const lineKeptMax = 512

func newLine() line { return line{newest: map[string]int64{}} }

// cost is the virtual time by which a proposal delays its sender's next proposal in the fair queue.
func (p *Proposal) cost() int64 { return int64(len(p.Command) + proposalBytes) }

func (l *line) add(p Proposal) {
	var turn int64
	if p.Priority != Urgent {
		turn = max(l.newest[p.Sender], l.turn) + p.cost()
		l.newest[p.Sender] = turn
	}
	at := len(l.waiting)
	if at > 0 && l.waiting[at-1].turn > turn {
		at = sort.Search(at, func(i int) bool { return l.waiting[i].turn > turn })
	}
	l.waiting = slices.Insert(l.waiting, at, queued{p, turn})
	l.bytes += len(p.Command)
}

// drop removes and returns the proposal that would be served last.
func (l *line) drop() Proposal {
	last := l.waiting[len(l.waiting)-1]
	l.waiting = l.waiting[:len(l.waiting)-1]
	if last.Priority != Urgent {
		l.newest[last.Sender] = last.turn - last.cost()
	}
	l.bytes -= len(last.Command)
	return last.Proposal
}

// take removes and returns the first n proposals, and advances the virtual time.
func (l *line) take(n int) []Proposal {
	first := make([]Proposal, n)
	for i, w := range l.waiting[:n] {
		first[i] = w.Proposal
		l.bytes -= len(w.Command)
		if w.Priority == Urgent {
			continue
		}
		// The virtual time advances by only a share of the proposal's cost. Advancing it to w.turn would put a new small write
		// behind the large writes of all other senders.
		l.turn = min(w.turn, max(l.turn+w.cost()/int64(max(len(l.newest), 1)), w.turn-w.cost()))
		if l.newest[w.Sender] <= w.turn {
			delete(l.newest, w.Sender)
		}
	}
	clear(l.waiting[:n])
	if n < len(l.waiting) {
		l.waiting = l.waiting[n:]
		return first
	}
	l.waiting = l.waiting[:0]
	if cap(l.waiting) > lineKeptMax {
		l.waiting = nil
	}
	clear(l.newest)
	return first
}

// expire removes and returns the proposals whose deadline has passed.
func (l *line) expire(now int64) (over []Proposal) {
	l.waiting = slices.DeleteFunc(l.waiting, func(w queued) bool {
		if w.Deadline >= now {
			return false
		}
		over = append(over, w.Proposal)
		l.bytes -= len(w.Command)
		return true
	})
	return over
}
