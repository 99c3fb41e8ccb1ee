package retention

import (
	"slices"
	"sync"

	"github.com/kvorum/kvorum/libs/api"
)

// listingsMax bounds the number of cached listings.
const listingsMax = 64

// Listings caches the order of compacted versions between the pages of kv.versions, so that a page needs no pass over the keys of
// its range. It is safe for concurrent use.
//
// While the compacted revision stays the same, versions up to it are only removed: a row that is added later is the copy of a
// listed record. So a listing is valid for all later states, provided that each version is looked up when it is needed.
type Listings struct {
	bytesMax int

	mu    sync.Mutex
	all   []*listing // the least recently used one first
	bytes int
}

// listingID is what a request must have in common with the one for which a listing was made.
type listingID struct {
	key, end         string
	after, compacted int64
	firstPage        int // the limit of a first page; 0 for further pages
}

type listing struct {
	*Listing
	id    listingID
	index uint64 // the log index of the state in which it was made
}

// NewListings returns an empty cache of at most this size.
func NewListings(bytesMax int) *Listings { return &Listings{bytesMax: bytesMax} }

// listingBytes returns the size that a new listing should not exceed.
func (c *Listings) listingBytes() int { return c.bytesMax / 2 }

// take removes and returns a listing that continues before a position in the state with this log index, or returns nil.
func (c *Listings) take(id listingID, index uint64, before api.Position) *listing {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.IndexFunc(c.all, func(l *listing) bool {
		return l.id == id && l.index <= index && !before.After(l.Before) && (!l.More || len(l.From(before)) > 0)
	})
	if i < 0 {
		return nil
	}
	return c.remove(i)
}

// put adds a listing, and drops the least recently used ones for which there is no room.
func (c *Listings) put(l *listing) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all, c.bytes = append(c.all, l), c.bytes+l.Bytes
	for c.bytes > c.bytesMax || len(c.all) > listingsMax {
		c.remove(0)
	}
}

func (c *Listings) remove(i int) *listing {
	l := c.all[i]
	c.all, c.bytes = slices.Delete(c.all, i, i+1), c.bytes-l.Bytes
	return l
}
