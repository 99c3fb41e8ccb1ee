package lockqueue

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"sort"
	"strings"
	"sync/atomic"

	"github.com/kvorum/kvorum/libs/core/mvcc/internal/ordered"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/libs/core/store"
)

// Queues are the contenders of locks in their order, in memory: who is first, and how many
// are ahead of one, costs the same however long a queue is. A queue is read from the
// state when somebody first asks for it, and follows the changes from then on. What is
// here decides nothing but speed, so that it may differ between nodes.
//
// Past limits.queueBytes all queues are forgotten, to be read again when they are asked
// for; one that is larger by itself is always read.
type Queues struct {
	Tree  ordered.Tree[Contender]
	shown ordered.Tree[Contender] // a copy of tree to publish; nil: another has to be made
	bytes int
	max   int
	asked atomic.Pointer[string] // a name that readers have missed: the next apply reads its queue
}

// Contender is the place of a contender in the queue for a name. One with a create revision of 0
// is nobody's: it stands before the others and says that the queue is here.
type Contender struct {
	name   string
	Create int64
	lease  uint64 // what the digits of its key say
}

// PlaceBytes is about what a place takes, beside the name, which a queue has once.
const PlaceBytes = 64

func (p Contender) compare(o Contender) int {
	if c := strings.Compare(p.name, o.name); c != 0 {
		return c
	}
	return cmp.Or(cmp.Compare(p.Create, o.Create), cmp.Compare(p.lease, o.lease))
}

// Key returns the contender's key.
func (p Contender) Key() []byte {
	key := append([]byte(p.name), '/')
	var id [contenderDigits / 2]byte
	for i := range id {
		id[i] = byte(p.lease >> (56 - 8*i))
	}
	return hex.AppendEncode(key, id[:])
}

// PlaceOf is that of a key with its create revision; ok is false where it is no contender's.
func PlaceOf(key []byte, create int64) (p Contender, ok bool) {
	n := len(key) - contenderDigits - 1
	if n < 0 || key[n] != '/' || !isContender(key[n+1:]) {
		return Contender{}, false
	}
	p = Contender{name: string(key[:n]), Create: create}
	for _, c := range key[n+1:] {
		digit := c - '0'
		if c >= 'a' {
			digit = c - 'a' + 10
		}
		p.lease = p.lease<<4 | uint64(digit)
	}
	return p, true
}

// New returns an empty cache that takes up to bytesMax.
func New(bytesMax int) *Queues {
	less := func(a, b Contender) bool { return a.compare(b) < 0 }
	return &Queues{Tree: ordered.NewTree(less), max: bytesMax}
}

// Live is what the applier reads, show what readers do, as of now.
func (q *Queues) Live() View { return View{q.Tree, q.keep} }

// Show returns an immutable view for readers.
func (q *Queues) Show() View {
	if q.shown == nil {
		q.shown = ordered.Copy(q.Tree)
	}
	return View{q.shown, q.ask}
}

func (q *Queues) ask(name []byte, queue []Contender) {
	if q.size(name, queue) <= q.max {
		q.asked.Store(new(string(name)))
	}
}

func (q *Queues) size(name []byte, queue []Contender) int {
	return len(name) + (1+len(queue))*PlaceBytes
}

// keep takes a queue that was read.
func (q *Queues) keep(name []byte, queue []Contender) {
	size := q.size(name, queue)
	if size > q.max {
		return
	}
	q.grow(size)
	q.Tree.Set(Contender{name: string(name)})
	for _, p := range queue {
		q.Tree.Set(p)
	}
}

// grow counts what is about to be added, and forgets everything else if there is no room.
func (q *Queues) grow(size int) (forgot bool) {
	q.shown = nil
	q.bytes += size
	if q.bytes <= q.max {
		return false
	}
	q.Tree.Clear()
	q.bytes = size
	return true
}

// Follow brings the queues in line with the changes of a command that stays.
func (q *Queues) Follow(changes []*pending.Version) error {
	for _, v := range changes {
		if q.Tree.Len() == 0 {
			return nil
		}
		if v.Adds == 0 {
			continue
		}
		p, ok := PlaceOf(v.Key, v.Rec.Create)
		if !ok {
			continue
		}
		head, here := q.Tree.Get(Contender{name: p.name})
		if !here {
			continue
		}
		p.name = head.name
		if v.Deleted { // one copy of the name for all
			p.Create = v.Ended
			if _, was := q.Tree.Delete(p); !was {
				return fmt.Errorf("%w: contender %q of revision %d is not in its queue", store.ErrCorrupt, v.Key, p.Create)
			}
			q.shown, q.bytes = nil, q.bytes-PlaceBytes
		} else if q.grow(PlaceBytes) {
			q.bytes = 0 // its queue is forgotten too
		} else {
			q.Tree.Set(p)
		}
	}
	return nil
}

// View is how a source finds the contenders of a name.
type View struct {
	tree ordered.Tree[Contender]
	// missed is told of a queue that is not in the tree, and was read.
	missed func(name []byte, queue []Contender)
}

func (q *View) has(p Contender) bool {
	if q.tree == nil {
		return false
	}
	_, here := q.tree.Get(p)
	return here
}

// rank is how many places of the tree are before one.
func (q *View) rank(p Contender) int {
	return sort.Search(q.tree.Len(), func(i int) bool {
		at, _ := q.tree.GetAt(i)
		return at.compare(p) >= 0
	})
}
