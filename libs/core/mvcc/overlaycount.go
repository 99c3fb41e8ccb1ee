package mvcc

import (
	"sort"

	"github.com/kvorum/kvorum/libs/core/store"
)

// rank is the number of live keys before some key: those that the store has before anchor, plus offset.
// The anchor is the key itself unless that is hidden. Anchors are in the order of their keys.
type rank struct {
	anchor string
	offset int64
}

// logSize is a point in the batch, as the lengths of the overlay's logs.
type logSize struct{ versions, hides int }

func (o *overlay) size() logSize { return logSize{len(o.all), len(o.hides)} }

// countWithOverlay is count for a source with an overlay.
func (s *source) countWithOverlay(i interval) (n int64, err error) {
	lower, upper := s.over.rank(i.lower, s.ts), s.over.rank(i.upper, s.ts)
	if max(lower.anchor, "\x00") < upper.anchor { // as an end, the first key would mean no end
		stored := *s
		stored.over = nil
		n, err = stored.count(interval{lower.anchor, upper.anchor}.request())
	}
	return n + upper.offset - lower.offset, err
}

// rank returns that of a key at ts. It begins at the last hidden range that covers the key, so each later
// one is on one side of the key, and counts as a whole or not at all.
func (o *overlay) rank(key string, ts store.TS) rank {
	r, from, k := rank{anchor: key}, logSize{}, []byte(key)
	if p, hidden := o.hidden(k, 0, ts); hidden {
		r, from = p.of.rank, p.of.after
	}
	versions := sort.Search(len(o.all), func(i int) bool { return o.all[i].ts > ts })
	hides := sort.Search(len(o.hides), func(i int) bool { return o.hides[i].ts > ts })
	r.offset += o.versionSums.before(k, o.all[:versions], from.versions, o.kept.versions)
	r.offset += o.hideSums.before(k, o.hides[:hides], from.hides, o.kept.hides)
	return r
}

func (v *version) weight() (key []byte, n int64)     { return v.key, int64(v.adds) }
func (h *hiddenRange) weight() (key []byte, n int64) { return h.lower, -h.keys }
