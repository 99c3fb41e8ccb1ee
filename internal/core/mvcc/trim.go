package mvcc

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/internal/core/mutant"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
)

// Trim removes up to max change records that no read needs since the last
// compaction, and tells whether there are more. It is this replica's own
// affair: neither results nor the digest depend on it. It runs between calls of
// Apply, in steps, so that a compaction does not hold up writes.
//
// The records of the compacted revision stay, its events can be asked for, and
// those of the revision before it, which Events needs.
func (m *Machine) Trim(max int) (more bool, err error) { return m.TrimUpTo(m.meta.Compacted, max) }

// TrimUpTo is Trim for a replica that keeps the history of the compactions after a revision.
func (m *Machine) TrimUpTo(compacted int64, max int) (more bool, err error) {
	if m.failed != nil {
		return false, fmt.Errorf("mvcc: failed earlier: %w", m.failed)
	}
	compacted = min(compacted, m.meta.Compacted)
	bound := compacted - 1
	if mutant.Is(mutant.TrimCompacted) {
		bound = compacted + 1
	}
	if m.trimmed >= bound || max <= 0 {
		return m.trimmed < bound, nil
	}
	more, err = m.trim(max, bound)
	if err != nil {
		m.failed = err
		return false, fmt.Errorf("mvcc: trim change records: %w", err)
	}
	return more, nil
}

// PrepareTrim finds the oldest change record of a machine that has not trimmed yet. That search passes
// the tombstones of all earlier trims, so it runs beside Apply, though not beside Trim.
func (m *Machine) PrepareTrim() error {
	p := m.Published()
	if m.trimmed > 0 || p.Compacted <= 1 {
		return nil
	}
	view, err := m.st.Read(p.TS)
	if err != nil {
		return err
	}
	defer view.Close()
	oldest := p.Compacted - 1
	it := view.Scan(stored.AppendChangeKey(nil, 0, 0), stored.AppendChangeKey(nil, oldest, 0), false)
	defer it.Close()
	if it.Next() {
		oldest, _, err = stored.DecodeChangeKey(it.Key())
	}
	if err = errors.Join(err, it.Err()); err == nil {
		m.trimmed = oldest
	}
	return err
}

func (m *Machine) trim(max int, bound int64) (more bool, err error) {
	// No entry writes at this TS to a key that is removed here: what an entry
	// compacts, an earlier command has made.
	ts := store.EndOf(m.meta.Index)
	view, err := m.st.Read(ts)
	if err != nil {
		return false, err
	}
	defer view.Close()
	if more, err = m.trimPurges(view, max, bound); more || err != nil {
		return more, err
	}
	it := view.Scan(stored.AppendChangeKey(nil, m.trimmed, 0), stored.AppendChangeKey(nil, bound, 0), false)
	defer it.Close()
	var muts []store.Mutation
	trimmed := bound
	for it.Next() {
		revision, _, err := stored.DecodeChangeKey(it.Key())
		if err != nil {
			return false, err
		}
		if len(muts) == max {
			more, trimmed = true, revision
			break
		}
		muts = append(muts, store.Mutation{Key: bytes.Clone(it.Key()), TS: ts, Delete: true})
	}
	if err := it.Err(); err != nil {
		return false, err
	}
	// A change record has the key of its last revision, so PrepareTrim can skip the earlier ones of that entry.
	from := m.trimmed - min(m.trimmed, store.MaxCommands)
	if muts, err = stored.TrimTransients(muts, view, from, trimmed, ts); err != nil {
		return false, err
	}
	if len(muts) > 0 {
		if err := m.st.Write(muts); err != nil {
			return false, err
		}
	}
	m.trimmed = trimmed
	return more, nil
}
