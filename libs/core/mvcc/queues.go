package mvcc

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"sort"
	"strings"
	"sync/atomic"

	"github.com/kvorum/kvorum/libs/core/store"
	"github.com/tidwall/btree"
)

// queues are the contenders of locks in their order, in memory: who is first, and how many
// are ahead of one, costs the same however long a queue is. A queue is read from the
// state when somebody first asks for it, and follows the changes from then on. What is
// here decides nothing but speed, so that it may differ between nodes.
//
// Past limits.queueBytes all queues are forgotten, to be read again when they are asked
// for; one that is larger by itself is always read.
type queues struct {
	tree  *btree.BTreeG[contender]
	shown *btree.BTreeG[contender] // a copy of tree to publish; nil: another has to be made
	bytes int
	max   int
	asked atomic.Pointer[string] // a name that readers have missed: the next apply reads its queue
}

// contender is that of a contender in the queue for a name. One with a create revision of 0
// is nobody's: it stands before the others and says that the queue is here.
type contender struct {
	name   string
	create int64
	lease  uint64 // what the digits of its key say
}

// placeBytes is about what a place takes, beside the name, which a queue has once.
const placeBytes = 64

func (p contender) compare(o contender) int {
	if c := strings.Compare(p.name, o.name); c != 0 {
		return c
	}
	return cmp.Or(cmp.Compare(p.create, o.create), cmp.Compare(p.lease, o.lease))
}

func (p contender) key() []byte {
	key := append([]byte(p.name), '/')
	var id [contenderDigits / 2]byte
	for i := range id {
		id[i] = byte(p.lease >> (56 - 8*i))
	}
	return hex.AppendEncode(key, id[:])
}

// placeOf is that of a key with its create revision; ok is false where it is no contender's.
func placeOf(key []byte, create int64) (p contender, ok bool) {
	n := len(key) - contenderDigits - 1
	if n < 0 || key[n] != '/' || !isContender(key[n+1:]) {
		return contender{}, false
	}
	p = contender{name: string(key[:n]), create: create}
	for _, c := range key[n+1:] {
		digit := c - '0'
		if c >= 'a' {
			digit = c - 'a' + 10
		}
		p.lease = p.lease<<4 | uint64(digit)
	}
	return p, true
}

func newQueues(bytesMax int) *queues {
	less := func(a, b contender) bool { return a.compare(b) < 0 }
	return &queues{tree: btree.NewBTreeGOptions(less, btree.Options{NoLocks: true}), max: bytesMax}
}

// live is what the applier reads, show what readers do, as of now.
func (q *queues) live() queue { return queue{q.tree, q.keep} }

func (q *queues) show() queue {
	if q.shown == nil {
		q.shown = q.tree.Copy()
	}
	return queue{q.shown, q.ask}
}

func (q *queues) ask(name []byte, queue []contender) {
	if q.size(name, queue) <= q.max {
		q.asked.Store(new(string(name)))
	}
}

func (q *queues) size(name []byte, queue []contender) int {
	return len(name) + (1+len(queue))*placeBytes
}

// keep takes a queue that was read.
func (q *queues) keep(name []byte, queue []contender) {
	size := q.size(name, queue)
	if size > q.max {
		return
	}
	q.grow(size)
	q.tree.Set(contender{name: string(name)})
	for _, p := range queue {
		q.tree.Set(p)
	}
}

// grow counts what is about to be added, and forgets everything else if there is no room.
func (q *queues) grow(size int) (forgot bool) {
	q.shown = nil
	q.bytes += size
	if q.bytes <= q.max {
		return false
	}
	q.tree.Clear()
	q.bytes = size
	return true
}

// follow brings the queues in line with the changes of a command that stays.
func (q *queues) follow(changes []*version) error {
	for _, v := range changes {
		if q.tree.Len() == 0 {
			return nil
		}
		if v.adds == 0 {
			continue
		}
		p, ok := placeOf(v.key, v.rec.create)
		if !ok {
			continue
		}
		head, here := q.tree.Get(contender{name: p.name})
		if !here {
			continue
		}
		p.name = head.name
		if v.deleted { // one copy of the name for all
			p.create = v.ended
			if _, was := q.tree.Delete(p); !was {
				return fmt.Errorf("%w: contender %q of revision %d is not in its queue", store.ErrCorrupt, v.key, p.create)
			}
			q.shown, q.bytes = nil, q.bytes-placeBytes
		} else if q.grow(placeBytes) {
			q.bytes = 0 // its queue is forgotten too
		} else {
			q.tree.Set(p)
		}
	}
	return nil
}

// queue is how a source finds the contenders of a name.
type queue struct {
	tree *btree.BTreeG[contender]
	// missed is told of a queue that is not in the tree, and was read.
	missed func(name []byte, queue []contender)
}

func (q *queue) has(p contender) bool {
	if q.tree == nil {
		return false
	}
	_, here := q.tree.Get(p)
	return here
}

// rank is how many places of the tree are before one.
func (q *queue) rank(p contender) int {
	return sort.Search(q.tree.Len(), func(i int) bool {
		at, _ := q.tree.GetAt(i)
		return at.compare(p) >= 0
	})
}
