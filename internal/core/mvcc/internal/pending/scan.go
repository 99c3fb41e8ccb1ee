package pending

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/keyrange"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
)

// A scan inside a batch merges two sorted sequences: the keys of the store, and the versions of the overlay. If both
// have a key, the overlay's version counts. A key is absent if that version is a deletion, or if a hidden range
// covers it.
//
// For example, the store has the keys a, b, d, e and g. The batch has deleted b, put c and hidden [d, f):
//
//	key   store   overlay   the scan
//	a     yes               returns the stored record
//	b     yes     deleted   passes an absent key
//	c             put       returns the overlay's record
//	d     yes     hidden    passes an absent key, and moves the store's iterator to f without reading e
//	g     yes               returns the stored record
//
// Consider a transaction that deletes many keys and then repeatedly asks for the first remaining key. Each of its scans would
// step over all deleted keys. To avoid that, a scan records a long run of absent keys in the overlay as an empty interval, and
// later scans jump over that interval.

const (
	// fetchMax bounds the versions that a scan takes from the overlay at once.
	fetchMax = 256
	// emptyRunMin is the number of consecutive absent keys from which on a scan records them as an empty interval.
	emptyRunMin = 4
)

// Scan calls fn for the live keys of a request's range, in ascending order or in reverse, until fn returns false or fails. fn may
// write to the key that it is given, but to no other key.
func (s *Source) Scan(key, end []byte, reverse bool, fn func(*stored.Item) (bool, error)) error {
	if s.Overlay == nil {
		return s.Reader.Scan(key, end, reverse, fn)
	}
	lower, upper := stored.UserBounds(key, end)
	if bytes.Compare(lower, upper) >= 0 {
		return nil
	}
	whole := keyrange.Of(key, end)
	c := scanner{src: s, reverse: reverse, whole: whole, unfetched: whole, it: s.Iterator(lower, upper, reverse)}
	defer func() { c.it.Close() }() // skipStored replaces the iterator
	c.atStoredKey = c.it.Next()
	var current stored.Item
	for n := 1; ; n++ {
		if n%stored.BudgetEvery == 0 {
			if err := s.Spend(0); err != nil {
				return err
			}
		}
		from := c.nextOrigin()
		if err := c.it.Err(); err != nil || (!c.atStoredKey && len(c.fetched) == 0) {
			c.endRun()
			return err
		}
		if c.passIfAbsent(from) {
			continue
		}
		c.endRun()
		if from == inStore {
			current = stored.Item{Key: c.storedKey(), It: c.it}
		} else {
			current = stored.Item{Key: c.fetched[0].Key, Rec: *c.fetched[0].Rec}
		}
		goOn, err := fn(&current)
		if err != nil || !goOn {
			return err
		}
		c.advance(from)
	}
}

// scanner is the state of one scan. "Next" and "after" are meant in the direction of the scan.
type scanner struct {
	src     *Source
	reverse bool
	whole   keyrange.Interval // the range of the scan; it never changes

	// it iterates over the store. If atStoredKey is set, it is positioned at the store's next key. Otherwise the store has no
	// more keys.
	it          store.Iterator
	atStoredKey bool

	// fetched has the overlay's next keys, each with its version as of the source's TS. A key that the batch first
	// wrote after that TS has a later version here, which the scan ignores.
	fetched []*Version
	// unfetched is the rest of the range. Invariant: it comes after all keys of fetched.
	unfetched keyrange.Interval
	// fetchSize is how many versions the last fetch was allowed to take.
	fetchSize int

	// The current run consists of the absent keys that the scan has passed since the last live one. runFirst and
	// runLast are valid if runLength > 0.
	runLength         int
	runFirst, runLast []byte
}

// origin says whether the next key of a scan comes from the overlay, from the store or from both.
type origin int

const (
	inOverlay origin = iota
	inBoth           // the overlay's version replaces the stored record
	inStore
)

// storedKey returns the user key at the store's iterator, without the prefix of its state key.
func (c *scanner) storedKey() []byte { return c.it.Key()[1:] }

// nextOrigin compares the overlay's next key with the store's. It returns inStore if neither has a key.
func (c *scanner) nextOrigin() origin {
	c.fetch()
	if len(c.fetched) == 0 {
		return inStore
	}
	if !c.atStoredKey {
		return inOverlay
	}
	order := bytes.Compare(c.fetched[0].Key, c.storedKey())
	if c.reverse {
		order = -order
	}
	switch {
	case order < 0:
		return inOverlay
	case order > 0:
		return inStore
	case c.fetched[0].TS > c.src.TS: // the version is too new for this read, so the stored record counts
		c.fetched = c.fetched[1:]
		return inStore
	}
	return inBoth
}

// fetch refills c.fetched from the overlay if it is empty. Most scans end early, so the first fetch takes 2 versions, and each
// later fetch about twice as many as the one before.
func (c *scanner) fetch() {
	if len(c.fetched) > 0 || c.unfetched.Lower >= c.unfetched.Upper {
		return
	}
	overlay, rest := c.src.Overlay, c.unfetched
	c.fetchSize = min(2*c.fetchSize+2, fetchMax)
	c.unfetched = keyrange.Interval{} // nothing remains unfetched, unless take below stops early
	take := func(newest *Version) bool {
		switch {
		case string(newest.Key) >= rest.Upper:
			return c.reverse // a reverse walk begins at the upper bound, which is not part of the range
		case string(newest.Key) < rest.Lower:
			return false
		case len(c.fetched) == c.fetchSize:
			c.unfetched = c.after(rest, keyrange.OfKey(c.fetched[c.fetchSize-1].Key))
			return false
		}
		overlay.visits++
		c.fetched = append(c.fetched, cmp.Or(newest.asOf(c.src.TS), newest))
		return true
	}
	if c.reverse {
		overlay.pivot.Key = []byte(rest.Upper)
		overlay.tree.Descend(&overlay.pivot, take)
	} else {
		overlay.pivot.Key = []byte(rest.Lower)
		overlay.tree.Ascend(&overlay.pivot, take)
	}
}

// after returns the part of i that the scan reaches after another interval. The result may be empty.
func (c *scanner) after(i, passed keyrange.Interval) keyrange.Interval {
	if c.reverse {
		return keyrange.Interval{Lower: i.Lower, Upper: min(i.Upper, passed.Lower)}
	}
	return keyrange.Interval{Lower: max(i.Lower, passed.Upper), Upper: i.Upper}
}

// advance moves past the next key in the overlay, in the store, or in both, as from says.
func (c *scanner) advance(from origin) {
	if from != inStore {
		c.fetched = c.fetched[1:]
	}
	if from != inOverlay {
		c.atStoredKey = c.it.Next()
	}
}

// passIfAbsent moves past the next key and returns true if that key does not exist as of the source's TS.
func (c *scanner) passIfAbsent(from origin) bool {
	overlay, ts := c.src.Overlay, c.src.TS
	if from == inStore {
		part, hidden := overlay.hidden(c.storedKey(), 0, ts)
		if !hidden {
			return false
		}
		key := bytes.Clone(c.storedKey())
		c.skipStored(part.Interval)
		c.extendRun(key)
		return true
	}
	v := c.fetched[0]
	_, hidden := overlay.hidden(v.Key, v.TS, ts)
	if !hidden && !v.Deleted && v.TS <= ts {
		return false
	}
	c.advance(from)
	c.extendRun(v.Key)
	return true
}

// extendRun adds an absent key to the current run of consecutive absent keys. If an earlier scan has found an empty interval
// around the key, the scan jumps over that interval in both the overlay and the store.
func (c *scanner) extendRun(key []byte) {
	if c.runLength == 0 {
		c.runFirst = key
	}
	c.runLast = key
	c.runLength++

	empty, known := c.src.Overlay.emptyAt(c.src.TS).Find(key)
	if !known {
		return
	}
	c.fetched = slices.DeleteFunc(c.fetched, func(v *Version) bool { return empty.Contains(v.Key) })
	c.unfetched = c.after(c.unfetched, empty)
	c.skipStored(empty)
}

// skipStored moves the store's iterator beyond an interval, if the iterator is inside the interval. An iterator cannot seek, so a
// new one is opened.
func (c *scanner) skipStored(i keyrange.Interval) {
	if !c.atStoredKey || !i.Contains(c.storedKey()) {
		return
	}
	rest := c.after(c.whole, i)
	if rest.Lower >= rest.Upper {
		c.atStoredKey = false
		return
	}
	c.it.Close()
	c.it = c.src.Iterator(stored.AppendUserKey(nil, []byte(rest.Lower)), stored.AppendUserKey(nil, []byte(rest.Upper)), c.reverse)
	c.atStoredKey = c.it.Next()
}

// endRun ends the current run of consecutive absent keys, and records a long run as an empty interval. It records nothing after
// an error of the store, which may have made the scan miss live keys.
func (c *scanner) endRun() {
	if c.runLength >= emptyRunMin && c.it.Err() == nil {
		least, greatest := c.runFirst, c.runLast
		if c.reverse {
			least, greatest = greatest, least
		}
		c.src.Overlay.emptyAt(c.src.TS).Add(keyrange.Interval{Lower: string(least), Upper: keyrange.OfKey(greatest).Upper})
	}
	c.runLength = 0
}
