package lockqueue

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"fmt"
	"sort"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/ordered"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/internal/core/store"
)

// Queues caches the contenders of locks in their order, so that finding the first contender, or a contender's position, is cheap
// however long the queue is. A queue is read from the state when it is first needed, and is kept up to date from then on. The
// cache affects only speed, so it may differ between nodes.
//
// If the cache exceeds its limit, all queues are dropped, and are read again when they are needed. A queue that exceeds the limit
// by itself is never cached.
type Queues struct {
	Tree     ordered.Tree[Contender]
	shown    ordered.Tree[Contender] // a copy of Tree for readers; nil if Tree has changed since the last copy
	bytes    int
	max      int
	shortIDs bool                   // see CountShortIDs
	asked    atomic.Pointer[string] // a name whose queue a reader did not find in the cache: see Answer
}

// Contender is an element of a lock's queue. A Contender with a create revision of 0 is a sentinel: it sorts before the real
// contenders, and marks the queue as cached.
type Contender struct {
	name   string
	Create int64
	lease  uint64 // the lease id at the end of the contender's key
	short  bool   // the key has the form of lockkey.Short
}

// PlaceBytes is the approximate memory of one Contender, without the name, which is stored once per queue.
const PlaceBytes = 64

func (p Contender) compare(o Contender) int {
	if c := strings.Compare(p.name, o.name); c != 0 {
		return c
	}
	if p.Create == o.Create && (p.short || o.short) {
		return bytes.Compare(p.Key(), o.Key())
	}
	return cmp.Or(cmp.Compare(p.Create, o.Create), cmp.Compare(p.lease, o.lease))
}

// Key returns the contender's key.
func (p Contender) Key() []byte {
	key := append([]byte(p.name), '/')
	if p.short {
		return strconv.AppendInt(key, int64(p.lease), 16)
	}
	var id [contenderDigits / 2]byte
	for i := range id {
		id[i] = byte(p.lease >> (56 - 8*i))
	}
	return hex.AppendEncode(key, id[:])
}

// PlaceOf returns the Contender for a key and its create revision. ok is false if the key does not have the form of a contender.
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

// Live returns a view of the current queues, for the goroutine that applies log entries. When that view has to read a queue from
// the state, it adds the queue to the cache.
func (q *Queues) Live() View { return View{q.Tree, q.shortIDs, q.keep} }

// Show returns an immutable view for readers.
func (q *Queues) Show() View {
	if q.shown == nil {
		q.shown = ordered.Copy(q.Tree)
	}
	return View{q.shown, q.shortIDs, q.ask}
}

func (q *Queues) ask(name []byte, queue []Contender) {
	if q.size(name, queue) <= q.max {
		q.asked.Store(new(string(name)))
	}
}

func (q *Queues) size(name []byte, queue []Contender) int {
	return len(name) + (1+len(queue))*PlaceBytes
}

// keep adds a queue that was read from the state to the cache, unless it is too large.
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

// grow accounts for size more bytes. If that exceeds the limit, it empties the cache and returns true.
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

// Follow updates the cached queues with the changes of a committed command.
func (q *Queues) Follow(changes []*pending.Version) error {
	for _, v := range changes {
		if q.Tree.Len() == 0 {
			return nil
		}
		if p, ok := shortPlaceOf(v.Key); ok && q.shortIDs {
			q.followShort(p, v)
			continue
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
		// All contenders of a queue share one copy of the name.
		p.name = head.name
		if v.Deleted {
			p.Create = v.Ended
			if _, was := q.Tree.Delete(p); !was {
				return fmt.Errorf("%w: contender %q of revision %d is not in its queue", store.ErrCorrupt, v.Key, p.Create)
			}
			q.shown, q.bytes = nil, q.bytes-PlaceBytes
		} else {
			q.add(p)
		}
	}
	return nil
}

// add adds a contender to its queue, which is cached.
func (q *Queues) add(p Contender) {
	if q.grow(PlaceBytes) {
		q.bytes = 0 // grow has emptied the cache, including this contender's queue, so the contender is not added
	} else {
		q.Tree.Set(p)
	}
}

// View finds the contenders of a lock, in the cache or else in the state.
type View struct {
	tree     ordered.Tree[Contender]
	shortIDs bool
	// missed is called with a queue that was not in the cache and has been read from the state.
	missed func(name []byte, queue []Contender)
}

func (q *View) has(p Contender) bool {
	if q.tree == nil {
		return false
	}
	_, here := q.tree.Get(p)
	return here
}

// rank returns the number of elements of the tree that sort before p.
func (q *View) rank(p Contender) int {
	return sort.Search(q.tree.Len(), func(i int) bool {
		at, _ := q.tree.GetAt(i)
		return at.compare(p) >= 0
	})
}
