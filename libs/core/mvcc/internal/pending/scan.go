package pending

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/kvorum/kvorum/libs/core/mvcc/internal/keyrange"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/libs/core/store"
)

const (
	// ownAhead bounds the versions that a scan takes from the overlay at once.
	ownAhead = 256
	// emptyRunMin is how many absent keys in a row a scan passes before it remembers them.
	emptyRunMin = 4
)

// Scan calls fn for the live keys of a request's range in their order, or in
// the opposite order, until fn returns false or fails. fn may change only the key that it is given.
func (s *Source) Scan(key, end []byte, reverse bool, fn func(*stored.Item) (bool, error)) error {
	if s.Overlay == nil {
		return s.Reader.Scan(key, end, reverse, fn)
	}
	lower, upper := stored.UserBounds(key, end)
	if bytes.Compare(lower, upper) >= 0 {
		return nil
	}
	c := scanner{src: s, reverse: reverse, it: s.Iterator(lower, upper, reverse)}
	defer func() { c.it.Close() }()
	c.stored = c.it.Next()
	c.whole = keyrange.Of(key, end)
	c.unread = c.whole
	var current stored.Item
	for n := 1; ; n++ {
		if n%stored.BudgetEvery == 0 {
			if err := s.Spend(0); err != nil {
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
			current = stored.Item{Key: c.it.Key()[1:], It: c.it}
		} else {
			current = stored.Item{Key: c.own[0].Key, Rec: *c.own[0].Rec}
		}
		if goOn, err := fn(&current); err != nil || !goOn {
			return err
		}
		c.advance(order)
	}
}

// scanner merges the keys of the store with the versions of the overlay.
type scanner struct {
	src     *Source
	reverse bool
	it      store.Iterator
	stored  bool // it is at a key

	// Only with an overlay:
	whole, unread keyrange.Interval // the range, and its part after own
	own           []*Version        // the next ones; one after the source's TS stands for a key without a version by then
	ahead         int               // how many own had when it was filled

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
		order = bytes.Compare(c.it.Key()[1:], c.own[0].Key)
	default:
		order = bytes.Compare(c.own[0].Key, c.it.Key()[1:])
	}
	if order == 0 && c.own[0].TS > c.src.TS {
		c.own = c.own[1:]
		return 1
	}
	return order
}

// fill takes more versions each time, because most scans end early.
func (c *scanner) fill() {
	if len(c.own) > 0 || c.unread.Lower >= c.unread.Upper {
		return
	}
	o, rest := c.src.Overlay, c.unread
	c.ahead, c.unread = min(2*c.ahead+2, ownAhead), keyrange.Interval{}
	take := func(v *Version) bool {
		switch {
		case string(v.Key) >= rest.Upper:
			return c.reverse
		case string(v.Key) < rest.Lower:
			return false
		case len(c.own) == c.ahead:
			c.unread = c.after(rest, keyrange.OfKey(c.own[c.ahead-1].Key))
			return false
		}
		o.visits++
		c.own = append(c.own, cmp.Or(v.asOf(c.src.TS), v))
		return true
	}
	if c.reverse {
		o.pivot.Key = []byte(rest.Upper)
		o.tree.Descend(&o.pivot, take)
	} else {
		o.pivot.Key = []byte(rest.Lower)
		o.tree.Ascend(&o.pivot, take)
	}
}

// after returns the part of i that the scan reaches after another interval.
func (c *scanner) after(i, passed keyrange.Interval) keyrange.Interval {
	if c.reverse {
		return keyrange.Interval{Lower: i.Lower, Upper: min(i.Upper, passed.Lower)}
	}
	return keyrange.Interval{Lower: max(i.Lower, passed.Upper), Upper: i.Upper}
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
	o, ts := c.src.Overlay, c.src.TS
	if order > 0 {
		part, hidden := o.hidden(c.it.Key()[1:], 0, ts)
		if hidden {
			key := bytes.Clone(c.it.Key()[1:])
			c.skipStored(part.Interval)
			c.passAbsent(key)
		}
		return !hidden
	}
	v := c.own[0]
	if _, hidden := o.hidden(v.Key, v.TS, ts); !hidden && !v.Deleted && v.TS <= ts {
		return true
	}
	c.advance(order)
	c.passAbsent(v.Key)
	return false
}

// passAbsent adds a key to the run, and skips what is known to be empty around it.
func (c *scanner) passAbsent(key []byte) {
	c.run++
	if c.run == 1 {
		c.first = key
	}
	c.last = key
	if empty, ok := c.src.Overlay.emptyAt(c.src.TS).Find(key); ok {
		c.own = slices.DeleteFunc(c.own, func(v *Version) bool { return empty.Contains(v.Key) })
		c.unread = c.after(c.unread, empty)
		c.skipStored(empty)
	}
}

// skipStored moves the store's iterator beyond an interval, if it is inside.
func (c *scanner) skipStored(i keyrange.Interval) {
	if !c.stored || !i.Contains(c.it.Key()[1:]) {
		return
	}
	if rest := c.after(c.whole, i); rest.Lower < rest.Upper {
		c.it.Close()
		c.it = c.src.Iterator(stored.AppendUserKey(nil, []byte(rest.Lower)), stored.AppendUserKey(nil, []byte(rest.Upper)), c.reverse)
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
		c.src.Overlay.emptyAt(c.src.TS).Add(keyrange.Interval{Lower: string(c.first), Upper: keyrange.OfKey(c.last).Upper})
	}
	c.run = 0
}
