package segments

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/internal/backups/objstore"
)

// Catalog is the structure of a backup, as its listing and a few headers show it.
//
// A chain is a base (a full backup) with the segments that follow it. A catalog scans chains from the newest backwards, and only
// as far as its caller needs, because older objects may be in archive storage. For example, with chains of the segments 1-3, 4-8
// and 9-12, a search for a revision in the second chain leaves Chains = [4-8, 9-12] and unscanned = [1, 2, 3].
type Catalog struct {
	// Chains has the chains that were scanned so far, sorted from oldest to newest. All chains that are not in it are older.
	Chains []*Chain

	store objstore.Store
	// sizes maps the name of each listed segment and base to its size.
	sizes map[string]int64
	// segments has the numbers of the listed segments, and bases the names of the listed bases. Both
	// are in ascending order, as the store lists them.
	segments []int64
	bases    []string
	// leases has the listed objects by which a writer has extended its exclusive right to write the backup: see lease.go.
	leases []lease
	// unscanned has the numbers of the listed segments before Chains[0], which no scan has reached yet.
	unscanned []int64
}

// Chain is a base (a full backup) with the segments that hold the changes after it.
type Chain struct {
	// Damage says why the chain cannot be restored to its end, or is nil. Payloads are not checked.
	Damage error
	// Bytes is the size of the base, and of the segments up to the first missing one.
	Bytes int64

	// The chain has the segments from start to end, inclusive. Its base has the number start.
	start, end int64
	// base is the name of the base.
	base string
	// first is the header of the chain's first segment. last is the header of the newest segment up to which the chain can be
	// restored. Both are nil if nothing can be restored.
	first, last *header
	// newest is the header of the chain's final segment (number end), or nil if that header is unreadable. Invariant: if Damage
	// is nil, then newest is not nil and last == newest.
	newest *header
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

// Unreadable reports whether the chain's Damage is an object that exists but cannot be read now, such as an archived one.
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

// ScanAll finds all chains. It opens about three objects for each chain.
func (c *Catalog) ScanAll(ctx context.Context) error {
	_, err := c.newestWith(ctx, func(*Chain) bool { return false })
	return err
}

// newestWith calls match for each chain, the newest first, and returns the first one that matches, or nil.
// It scans no chain that is older than the result.
func (c *Catalog) newestWith(ctx context.Context, match func(*Chain) bool) (*Chain, error) {
	for _, chain := range slices.Backward(c.Chains) {
		if match(chain) {
			return chain, nil
		}
	}
	for len(c.unscanned) > 0 {
		// Pruning deletes a base before its segments, so segments before the oldest base are leftovers.
		end := c.unscanned[len(c.unscanned)-1]
		if len(c.Chains) > 0 && c.baseBefore(end) == "" {
			break
		}
		chain, err := c.chainEndingAt(ctx, end)
		if err != nil {
			return nil, err
		}
		// A gap in the segment numbers before the next chain means that this chain has lost its last segments.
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
		n, _ := parseName(name)
		if n <= number {
			return name
		}
	}
	return ""
}

// chainEndingAt scans the chain whose last listed segment has the number end. It records any damage in Chain.Damage, and returns
// an error only if the store fails.
func (c *Catalog) chainEndingAt(ctx context.Context, end int64) (*Chain, error) {
	chain := &Chain{end: end, base: c.baseBefore(end)}
	var err error
	chain.newest, err = c.headerOrDamage(ctx, chain, end)
	if err != nil {
		return nil, err
	}
	if chain.newest != nil {
		chain.base = chain.newest.Base // the listing may also have bases that never began a chain
	}
	chain.start, _ = parseName(chain.base)
	baseBytes, listed := c.sizes[chain.base]
	if !listed {
		chain.Damage = fmt.Errorf("%s: %w", c.store.Path(chain.base), damaged("the base is missing"))
		return chain, nil
	}

	first, err := c.headerOrDamage(ctx, chain, chain.start)
	if first == nil {
		return chain, err
	}
	if first.Base != chain.base || first.Bytes != baseBytes {
		chain.Damage = fmt.Errorf("%s: %w", c.store.Path(chain.base), damaged("the base is truncated, or does not belong to its segments"))
		return chain, nil
	}
	chain.first, chain.Bytes = first, baseBytes

	// Check that the base can be read. A bucket's lifecycle rules often archive only large objects, which leaves the segments
	// readable.
	err = tryOpen(ctx, c.store, chain.base)
	if errors.Is(err, objstore.ErrUnreadable) {
		chain.Damage = cmp.Or(chain.Damage, err)
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) { // the base may have been pruned since the listing
		return nil, err
	}
	return chain, c.findLast(ctx, chain)
}

// findLast sets chain.last to the header of the newest segment that can be restored, and adds the segments' sizes to chain.Bytes.
// It walks forwards through the listing until a segment is missing, and from there backwards until a header is valid. For
// example, if the chain of the segments 4-9 lacks segment 8, and segment 7 is truncated, then chain.last is the header of segment
// 6.
func (c *Catalog) findLast(ctx context.Context, chain *Chain) error {
	present := chain.start - 1 // all segments up to this one are listed
	for ; present < chain.end; present++ {
		size, listed := c.sizes[segmentName(present+1)]
		if !listed {
			chain.Damage = c.errMissing(present + 1)
			break
		}
		chain.Bytes += size
	}
	if present == chain.end {
		chain.last = chain.newest
	}
	// An archived chain is not searched, since that could take a request for each of its segments.
	for ; chain.last == nil && present > chain.start && !chain.Unreadable(); present-- {
		var err error
		chain.last, err = c.headerOrDamage(ctx, chain, present)
		if err != nil {
			return err
		}
	}
	if chain.last == nil {
		chain.last = chain.first
	}
	return nil
}

// headerOrDamage reads the header of one of a chain's segments. If that segment is damaged or archived,
// it sets chain.Damage, and returns neither a header nor an error.
func (c *Catalog) headerOrDamage(ctx context.Context, chain *Chain, number int64) (*header, error) {
	h, err := c.header(ctx, number)
	if errors.Is(err, backup.ErrDamaged) || errors.Is(err, objstore.ErrUnreadable) {
		chain.Damage = err
		return nil, nil
	}
	return h, err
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
	size, listed := c.sizes[name]
	// The first segment of a chain has no Previous, and its Bytes are those of the base.
	if err == nil && listed && h.Previous != "" && size != int64(len(h.line))+h.Bytes {
		err = damaged("the segment is truncated or extended: it has %d bytes, expected %d", size, int64(len(h.line))+h.Bytes)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", c.store.Path(name), err)
	}
	return h, nil
}

// Find returns the chain from which a revision or time can be restored: the newest chain that does not begin after that moment. A
// new chain may at first end earlier than its predecessor (see overlap.go), and the result may then be the predecessor. The
// catalog must not be empty.
//
// If no readable chain contains the moment, Find returns the chain for which reading gives the most helpful error. That is an
// archived chain that may contain the moment, or otherwise a chain that begins too late or ends too early.
func (c *Catalog) Find(ctx context.Context, until backup.Until) (*Chain, error) {
	toEnd := until.Revision == 0 && until.Time.IsZero()
	// unreadable is an archived chain that may contain the requested moment, because no older chain begins after that moment.
	var unreadable *Chain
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
	return c.furthest(ctx, chain, until)
}
