package mvcc

import (
	"errors"
	"math"
	"slices"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
)

// skipVersionsMax bounds the versions of keys that SkipUnchanged visits.
const skipVersionsMax = 1024

var errManyVersions = errors.New("the range has too many versions")

// SkipUnchanged returns a position, at or after the given one, up to which a range has no further event. It reads no change
// records, but asks the store which log entry wrote to the range next. So its cost does not depend on the changes of other keys.
// It does not advance if the position is compacted, or if the range has more than about a thousand keys and later changes.
func (p *Published) SkipUnchanged(key, end []byte, after api.Position) (api.Position, error) {
	seen := after.Revision // the last revision of which all events are at or before after
	if api.End(seen).After(after) {
		seen--
	}
	if len(key) == 0 || seen < p.Compacted || after.Revision >= p.Revision {
		return after, nil
	}
	unchanged, err := p.unchangedThrough(key, end, seen)
	switch {
	case p.m.Published().Compacted > seen: // the store may have discarded versions during the scan
		return after, nil
	case errors.Is(err, errManyVersions):
		return after, nil
	case err != nil || unchanged <= seen:
		return after, err
	}
	return api.End(unchanged), nil
}

// unchangedThrough returns the revision before the first log entry that has written to a range after the revision seen, or the
// newest revision. The result may be less than seen.
func (p *Published) unchangedThrough(key, end []byte, seen int64) (int64, error) {
	view, err := p.m.st.Read(p.TS)
	if err != nil {
		return 0, err
	}
	defer view.Close()
	scanner, indexed := view.(store.WriteScanner)
	seenTS, err := stored.RevisionTS(view, seen)
	if err != nil || !indexed {
		return 0, err
	}
	lower, upper := stored.UserBounds(key, end)
	if len(end) == 0 {
		upper = append(slices.Clone(lower), 0)
	}
	next, visited := store.TS(math.MaxUint64), 0
	err = scanner.ScanWrites(lower, upper, p.TS, func(ts store.TS) (older bool, err error) {
		if visited++; visited > skipVersionsMax {
			return false, errManyVersions
		}
		if ts > seenTS {
			next = min(next, ts)
		}
		return ts > seenTS, nil
	})
	switch {
	case err != nil || next.Index() == seenTS.Index():
		return 0, err
	case next > p.TS:
		return p.Revision, nil
	}
	return p.revisionOfEntry(next.Index() - 1)
}

// revisionOfEntry returns the store's revision after the log entry at index, or 0 if no entry had been applied by then.
func (p *Published) revisionOfEntry(index uint64) (int64, error) {
	view, err := p.m.st.Read(store.EndOf(index))
	if err != nil {
		return 0, err
	}
	defer view.Close()
	row, err := view.Get(stored.MetaKey)
	if errors.Is(err, store.ErrNotFound) {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	meta, err := stored.DecodeMeta(row)
	return meta.Revision, err
}
