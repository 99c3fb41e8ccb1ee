package pending

import (
	"sort"

	"github.com/kvorum/kvorum/libs/core/mvcc/internal/keyrange"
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

func (o *Overlay) size() logSize { return logSize{len(o.All), len(o.hides)} }

// Count returns the number of live keys in a request's range.
func (s *Source) Count(key, end []byte) (n int64, err error) {
	if s.Overlay == nil {
		return s.Reader.Count(key, end)
	}
	i := keyrange.Of(key, end)
	if i.Lower >= i.Upper {
		return 0, nil
	}
	lower, upper := s.Overlay.rank(i.Lower, s.TS), s.Overlay.rank(i.Upper, s.TS)
	if max(lower.anchor, "\x00") < upper.anchor { // as an end, the first key would mean no end
		n, err = s.Reader.Count(keyrange.Interval{Lower: lower.anchor, Upper: upper.anchor}.Request())
	}
	return n + upper.offset - lower.offset, err
}

// CountRest is Count for the keys that follow a page. Only counts of published revisions are cached.
func (s *Source) CountRest(key, end []byte) (int64, error) {
	if s.Overlay == nil {
		return s.Reader.CountRest(key, end)
	}
	return s.Count(key, end)
}

// rank returns that of a key at ts. It begins at the last hidden range that covers the key, so each later
// one is on one side of the key, and counts as a whole or not at all.
func (o *Overlay) rank(key string, ts store.TS) rank {
	r, from, k := rank{anchor: key}, logSize{}, []byte(key)
	if p, hidden := o.hidden(k, 0, ts); hidden {
		r, from = p.of.rank, p.of.after
	}
	versions := sort.Search(len(o.All), func(i int) bool { return o.All[i].TS > ts })
	hides := sort.Search(len(o.hides), func(i int) bool { return o.hides[i].ts > ts })
	r.offset += o.versionSums.Before(k, o.All[:versions], from.versions, o.kept.versions)
	r.offset += o.hideSums.Before(k, o.hides[:hides], from.hides, o.kept.hides)
	return r
}

func (v *Version) Weight() (key []byte, n int64)     { return v.Key, int64(v.Adds) }
func (h *hiddenRange) Weight() (key []byte, n int64) { return h.lower, -h.keys }
