package mvcc

import (
	"slices"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
)

// ChangedAfter reports whether the history that this node still has shows a put or delete of a key after a revision. Unlike
// Versions, it is not slowed down by large deletes in the history.
func (p *Published) ChangedAfter(key []byte, revision int64) (changed bool, err error) {
	p, view, err := p.open()
	if err != nil {
		return false, err
	}
	defer view.Close()
	scanner, indexed := view.(store.WriteScanner)
	if !indexed || revision >= p.Revision {
		return false, nil
	}
	next, err := stored.FindChange(view, api.Position{Revision: revision + 1})
	if err != nil || next == nil {
		return false, err
	}
	row, _ := stored.UserBounds(key, nil)
	err = scanner.ScanWrites(row, append(slices.Clone(row), 0), p.TS, func(ts store.TS) (bool, error) {
		changed = changed || ts >= next.TS
		return false, nil
	})
	return changed, err
}
