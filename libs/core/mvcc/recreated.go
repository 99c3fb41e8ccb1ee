package mvcc

import (
	"errors"
	"slices"

	"github.com/kvorum/kvorum/libs/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/libs/core/store"
)

// ExistedAfter reports whether the history shows that a key, which is absent now, was put after a revision. Unlike Versions,
// it reads no change records, so it is also fast for each key of a large delete.
func (p *Published) ExistedAfter(key []byte, revision int64) (bool, error) {
	p, view, err := p.open()
	if err != nil {
		return false, err
	}
	defer view.Close()
	scanner, indexed := view.(store.WriteScanner)
	if !indexed {
		return false, nil
	}
	var deleted store.TS
	row, _ := stored.UserBounds(key, nil)
	err = scanner.ScanWrites(row, append(slices.Clone(row), 0), p.TS, func(ts store.TS) (bool, error) {
		deleted = max(deleted, ts)
		return false, nil
	})
	if err != nil || deleted == 0 {
		return false, err
	}
	before, err := p.m.st.Read(deleted - 1)
	if errors.Is(err, store.ErrDiscarded) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	defer before.Close()
	rec, found, err := p.earlier(before, deleted-1).Get(key)
	return found && rec.Mod > revision, err
}
