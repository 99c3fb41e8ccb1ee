package mvcc

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/kvorum/kvorum/libs/core/store"
)

const (
	// ownAhead bounds the versions that a scan takes from the overlay at once.
	ownAhead = 256
	// emptyRunMin is how many absent keys in a row a scan passes before it remembers them.
	emptyRunMin = 4
)

// scan calls fn for the live keys of a request's range in their order, or in
// the opposite order, until fn returns false or fails. fn may change only the key that it is given.
func (s *source) scan(key, end []byte, reverse bool, fn func(*item) (bool, error)) error {
	lower, upper := userBounds(key, end)
	if bytes.Compare(lower, upper) >= 0 {
		return nil
	}
	c := scanner{src: s, reverse: reverse, it: s.iterator(lower, upper, reverse)}
	defer func() { c.it.Close() }()
	c.stored = c.it.Next()
	if s.over != nil {
		c.whole = intervalOf(key, end)
		c.unread = c.whole
	}
	var current item
	for n := 1; ; n++ {
		if n%budgetEvery == 0 {
			if err := s.spend(0); err != nil {
				return err
			}
		}
		order := c.order()
		if err := c.it.Err(); err != nil || !c.stored && len(c.own) == 0 {
			c.endRun()
			return err
		}
		if !c.live(order) {
			continue
		}
		c.endRun()
		if order > 0 {
			current = item{key: c.it.Key()[1:], it: c.it}
		} else {
			current = item{key: c.own[0].key, rec: *c.own[0].rec}
		}
		if goOn, err := fn(&current); err != nil || !goOn {
			return err
		}
		c.advance(order)
	}
}

// scanner merges the keys of the store with the versions of the overlay.
type scanner struct {
	src     *source
	reverse bool
	it      store.Iterator
	stored  bool // it is at a key

	// Only with an overlay:
	whole, unread interval   // the range, and its part after own
	own           []*version // the next ones; one after the source's TS stands for a key without a version by then
	ahead         int        // how many own had when it was filled

	// The absent keys since the last live one:
	run         int
	first, last []byte
}

// order compares the overlay's next key with the store's, in the direction of the scan. Of the same
// key in both places, the overlay's version counts, unless it is too new.
func (c *scanner) order() (order int) {
	c.fill()
	switch {
	case len(c.own) == 0:
		return 1
	case !c.stored:
		return -1
	case c.reverse:
		order = bytes.Compare(c.it.Key()[1:], c.own[0].key)
	default:
		order = bytes.Compare(c.own[0].key, c.it.Key()[1:])
	}
	if order == 0 && c.own[0].ts > c.src.ts {
		c.own = c.own[1:]
		return 1
	}
	return order
}

// fill takes more versions each time, because most scans end early.
func (c *scanner) fill() {
	if len(c.own) > 0 || c.unread.lower >= c.unread.upper {
		return
	}
	o, rest := c.src.over, c.unread
	c.ahead, c.unread = min(2*c.ahead+2, ownAhead), interval{}
	take := func(v *version) bool {
		switch {
		case string(v.key) >= rest.upper:
			return c.reverse
		case string(v.key) < rest.lower:
			return false
		case len(c.own) == c.ahead:
			c.unread = c.after(rest, keyInterval(c.own[c.ahead-1].key))
			return false
		}
		o.visits++
		c.own = append(c.own, cmp.Or(v.asOf(c.src.ts), v))
		return true
	}
	if c.reverse {
		o.pivot.key = []byte(rest.upper)
		o.tree.Descend(&o.pivot, take)
	} else {
		o.pivot.key = []byte(rest.lower)
		o.tree.Ascend(&o.pivot, take)
	}
}

func keyInterval(key []byte) interval { return interval{string(key), string(key) + "\x00"} }

// after returns the part of i that the scan reaches after another interval.
func (c *scanner) after(i, passed interval) interval {
	if c.reverse {
		return interval{i.lower, min(i.upper, passed.lower)}
	}
	return interval{max(i.lower, passed.upper), i.upper}
}

func (c *scanner) advance(order int) {
	if order <= 0 {
		c.own = c.own[1:]
	}
	if order >= 0 {
		c.stored = c.it.Next()
	}
}

// live reports whether the next key exists. If not, it advances.
func (c *scanner) live(order int) bool {
	o, ts := c.src.over, c.src.ts
	if o == nil {
		return true
	}
	if order > 0 {
		part, hidden := o.hidden(c.it.Key()[1:], 0, ts)
		if hidden {
			key := bytes.Clone(c.it.Key()[1:])
			c.skipStored(part.interval)
			c.passAbsent(key)
		}
		return !hidden
	}
	v := c.own[0]
	if _, hidden := o.hidden(v.key, v.ts, ts); !hidden && !v.deleted && v.ts <= ts {
		return true
	}
	c.advance(order)
	c.passAbsent(v.key)
	return false
}

// passAbsent adds a key to the run, and skips what is known to be empty around it.
func (c *scanner) passAbsent(key []byte) {
	c.run++
	if c.run == 1 {
		c.first = key
	}
	c.last = key
	if empty, ok := c.src.over.emptyAt(c.src.ts).find(key); ok {
		c.own = slices.DeleteFunc(c.own, func(v *version) bool { return empty.contains(v.key) })
		c.unread = c.after(c.unread, empty)
		c.skipStored(empty)
	}
}

// skipStored moves the store's iterator beyond an interval, if it is inside.
func (c *scanner) skipStored(i interval) {
	if !c.stored || !i.contains(c.it.Key()[1:]) {
		return
	}
	if rest := c.after(c.whole, i); rest.lower < rest.upper {
		c.it.Close()
		c.it = c.src.iterator(appendUserKey(nil, []byte(rest.lower)), appendUserKey(nil, []byte(rest.upper)), c.reverse)
		c.stored = c.it.Next()
	} else {
		c.stored = false
	}
}

// endRun lets later scans skip the absent keys that this one has just passed.
func (c *scanner) endRun() {
	if c.run >= emptyRunMin && c.it.Err() == nil {
		if c.reverse {
			c.first, c.last = c.last, c.first
		}
		c.src.over.emptyAt(c.src.ts).add(interval{string(c.first), keyInterval(c.last).upper})
	}
	c.run = 0
}
