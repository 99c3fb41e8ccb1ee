package segments

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/backups/objstore"
	"github.com/kvorum/kvorum/libs/backup"
)

// Catalog is the structure of a backup, as its listing and a few headers show it.
type Catalog struct {
	// Chains has those that were scanned so far, the oldest first. A scan goes from the newest chain
	// backwards, and only as far as its caller needs: older objects may be archived.
	Chains []*Chain

	store     objstore.Store
	sizes     map[string]int64 // of all segments and bases
	segments  []int64          // their numbers, ascending
	bases     []string         // their names, ascending
	leases    []lease          // the objects that extend leases
	unscanned []int64          // the segments before Chains
}

// Chain is a base with the segments that follow it.
type Chain struct {
	// Damage says why the chain cannot be restored to its end. Payloads are not checked.
	Damage error
	Bytes  int64

	start, end int64  // the numbers of its segments
	base       string // the name
	// The headers of its first segment, and of the last before any damage. Both are nil if
	// nothing can be restored.
	first, last *header
	newest      *header // of segment end; nil if that is unreadable
}

// Moment is a revision with its time.
type Moment struct {
	Revision int64
	Time     time.Time
}

// Range returns the first and the last moment that can be restored, or zero if there is none.
func (c *Chain) Range() (from, to Moment) {
	if c.first == nil {
		return from, to
	}
	return Moment{c.first.Revision, time.UnixMilli(c.first.TimeMillis).UTC()}, Moment{c.last.Revision, time.UnixMilli(c.last.TimeMillis).UTC()}
}

// Encrypted reports whether a restore needs a private key.
func (c *Chain) Encrypted() bool { return c.first != nil && c.first.Recipients != "" }

// Unreadable reports whether Damage is an object that exists, and cannot be read now.
func (c *Chain) Unreadable() bool { return errors.Is(c.Damage, objstore.ErrUnreadable) }

// NewCatalog returns the catalog for the listing of a store, without any chains yet.
func NewCatalog(store objstore.Store, objects []objstore.Object) *Catalog {
	c := &Catalog{store: store, sizes: map[string]int64{}}
	for _, o := range objects {
		l, isLease := parseLease(o.Name)
		if isLease {
			c.leases = append(c.leases, l)
		}
		switch number, isBase := parseName(o.Name); {
		case number == 0:
			continue
		case isBase:
			c.bases = append(c.bases, o.Name)
		default:
			c.segments = append(c.segments, number)
		}
		c.sizes[o.Name] = o.Size
	}
	c.unscanned = c.segments
	return c
}

// Empty reports whether there is no chain.
func (c *Catalog) Empty() bool { return len(c.segments) == 0 }

// ScanAll finds all chains. It opens about three objects for each.
func (c *Catalog) ScanAll(ctx context.Context) error {
	_, err := c.newestWith(ctx, func(*Chain) bool { return false })
	return err
}

// newestWith calls match for the chains, the newest first, and returns the first that matches, or
// nil. It scans no chain before that.
func (c *Catalog) newestWith(ctx context.Context, match func(*Chain) bool) (*Chain, error) {
	for _, chain := range slices.Backward(c.Chains) {
		if match(chain) {
			return chain, nil
		}
	}
	for len(c.unscanned) > 0 {
		// Pruning deletes a base before its segments: those before the oldest base are left over.
		end := c.unscanned[len(c.unscanned)-1]
		if len(c.Chains) > 0 && c.baseBefore(end) == "" {
			break
		}
		chain, err := c.chainEndingAt(ctx, end)
		if err != nil {
			return nil, err
		}
		if len(c.Chains) > 0 && chain.Damage == nil && end+1 < c.Chains[0].start {
			chain.end++
			chain.Damage = c.errMissing(chain.end)
		}
		c.Chains = slices.Insert(c.Chains, 0, chain)
		n, _ := slices.BinarySearch(c.unscanned, chain.start)
		c.unscanned = c.unscanned[:n]
		if match(chain) {
			return chain, nil
		}
	}
	return nil, nil
}

// baseBefore returns the newest base whose number is at most the given one, or "".
func (c *Catalog) baseBefore(number int64) string {
	for _, name := range slices.Backward(c.bases) {
		if n, _ := parseName(name); n <= number {
			return name
		}
	}
	return ""
}

func (c *Catalog) chainEndingAt(ctx context.Context, end int64) (chain *Chain, err error) {
	chain = &Chain{end: end, base: c.baseBefore(end)}
	// read records damage, and returns only other errors.
	read := func(number int64) (*header, error) {
		h, err := c.header(ctx, number)
		if errors.Is(err, backup.ErrDamaged) || errors.Is(err, objstore.ErrUnreadable) {
			chain.Damage, err = err, nil
		}
		return h, err
	}
	if chain.newest, err = read(end); err != nil {
		return nil, err
	} else if chain.newest != nil {
		chain.base = chain.newest.Base
	}
	chain.start, _ = parseName(chain.base)
	size, ok := c.sizes[chain.base]
	if !ok {
		chain.Damage = fmt.Errorf("%s: %w", c.store.Path(chain.base), damaged("the base is missing"))
		return chain, nil
	}
	if chain.first, err = read(chain.start); chain.first == nil {
		return chain, err
	} else if chain.first.Base != chain.base || chain.first.Bytes != size {
		chain.first, chain.Damage = nil, fmt.Errorf("%s: %w", c.store.Path(chain.base), damaged("the base is truncated, or does not belong to its segments"))
		return chain, nil
	}
	// Lifecycle rules often archive only large objects, which leaves the segments readable.
	err = tryOpen(ctx, c.store, chain.base)
	if errors.Is(err, objstore.ErrUnreadable) {
		chain.Damage = cmp.Or(chain.Damage, err)
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) { // it may have been pruned since the listing
		return nil, err
	}
	chain.Bytes = size
	present := chain.start - 1
	for ; present < end; present++ {
		size, ok := c.sizes[segmentName(present+1)]
		if !ok {
			chain.Damage = c.errMissing(present + 1)
			break
		}
		chain.Bytes += size
	}
	if present == end {
		chain.last = chain.newest
	}
	for ; chain.last == nil && present > chain.start && !chain.Unreadable(); present-- {
		if chain.last, err = read(present); err != nil {
			return nil, err
		}
	}
	if chain.last == nil {
		chain.last = chain.first
	}
	return chain, nil
}

// tryOpen finds out whether an object can be read, without reading it.
func tryOpen(ctx context.Context, store objstore.Store, name string) error {
	object, err := store.Open(ctx, name)
	if err == nil {
		_ = object.Close() // it was not read
	}
	return err
}

func (c *Catalog) errMissing(number int64) error {
	return fmt.Errorf("%s: %w", c.store.Path(segmentName(number)), damaged("the segment is missing"))
}

// header reads the header of a segment, and checks the segment's size.
func (c *Catalog) header(ctx context.Context, number int64) (*header, error) {
	name := segmentName(number)
	r, err := c.store.Open(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, c.errMissing(number)
	} else if err != nil {
		return nil, err
	}
	defer r.Close()
	h, _, err := parseHeader(r, number)
	if size, listed := c.sizes[name]; err == nil && listed && h.Previous != "" && size != int64(len(h.line))+h.Bytes {
		err = damaged("the segment is truncated or extended: it has %d bytes, expected %d", size, int64(len(h.line))+h.Bytes)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", c.store.Path(name), err)
	}
	return h, nil
}

// Find returns the chain that leads to a moment: the newest that does not begin after it. If there
// is none, it returns one whose pages explain that. The catalog must not be empty.
func (c *Catalog) Find(ctx context.Context, until backup.Until) (*Chain, error) {
	toEnd := until.Revision == 0 && until.Time.IsZero()
	var unreadable *Chain // the oldest chain so far, if its beginning cannot be read
	chain, err := c.newestWith(ctx, func(chain *Chain) bool {
		h := chain.first
		if h == nil {
			if chain.Unreadable() {
				unreadable = chain
			}
			return toEnd
		}
		begun := (until.Revision == 0 || h.Revision <= until.Revision) && (until.Time.IsZero() || h.TimeMillis <= until.Time.UnixMilli())
		if !begun {
			unreadable = nil
		}
		return begun
	})
	switch {
	case err != nil:
		return nil, err
	case chain == nil:
		return cmp.Or(unreadable, c.Chains[0]), nil
	case unreadable != nil && chain.last != nil && chain.last.Revision < until.Revision:
		return unreadable, nil
	}
	return chain, nil
}
