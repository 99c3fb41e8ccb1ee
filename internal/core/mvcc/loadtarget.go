package mvcc

import (
	"errors"
	"slices"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/backuppages"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// LoadedLeaseMillis is the time to live that a restore gives to a lease which the backup's keys or events refer to, but which the
// backup does not list.
const LoadedLeaseMillis = 60 * 60 * 1000

// loadTarget implements backuppages.RestoreTarget. It writes the backup as if it applied log entries, with indexes from 1 on.
type loadTarget struct {
	st      *loadState
	m       *Machine
	base    baseRevision
	hasKeys bool
}

// entry writes a piece of the backup as one simulated log entry. It begins the entry's first command, and calls fill to make the
// changes.
func (t *loadTarget) entry(index, term uint64, fill func(b *batch) error) error {
	m := t.m
	view, err := m.st.Read(store.EndOf(m.meta.Index))
	if err != nil {
		return err
	}
	defer view.Close()
	b := newBatch(m, view, 0)
	defer b.close()
	m.digest.Begin(b.meta.Digest, index)
	b.begin(store.At(index, 0))
	if err := fill(b); err != nil {
		return err
	}
	if err := b.end(index, term); err != nil {
		return err
	}
	return m.write(b)
}

// nextEntry calls t.entry with the next log index. It first closes the Sorted writer, so that fill can read the loaded keys.
func (t *loadTarget) nextEntry(fill func(b *batch) error) error {
	if err := t.st.end(); err != nil {
		return err
	}
	return t.entry(t.m.meta.Index+1, 0, fill)
}

func (t *loadTarget) Begin(revision int64) { t.m.meta.Revision = revision }

func (t *loadTarget) Keys(p *kvpb.BackupPage) error {
	return t.entry(t.m.meta.Index+1, 0, func(b *batch) error {
		for _, l := range p.Leases {
			if err := loadLease(b, l.Id, l.TtlMillis); err != nil {
				return err
			}
		}
		b.expect(0, len(p.Kvs))
		for i, kv := range p.Kvs {
			if kv.ModRevision == b.meta.Revision {
				t.base.addPut(kv, subOf(p, i))
			}
			if err := loadKey(b, kv, subOf(p, i)); err != nil {
				return backuppages.KeyError(kv, err)
			}
		}
		b.m.segments.Fill(p.Kvs, !t.hasKeys, b.m.limits.segmentKeys)
		t.hasKeys = t.hasKeys || len(p.Kvs) > 0
		return b.commit()
	})
}

func (t *loadTarget) Part(number int, p *kvpb.BackupPage, verify func(feature.Keys) error) error {
	return t.nextEntry(func(b *batch) error {
		err := verify(func(key []byte, create, version int64) (bool, error) {
			rec, found, err := b.Src.Head(key)
			return found && rec.Create == create && rec.Version == version, err
		})
		if err == nil {
			err = t.m.features.loaders[number].Load(p)
		}
		if err != nil {
			return err
		}
		return b.commit()
	})
}

func (t *loadTarget) Revisions(all []backuppages.Revision) error {
	for revisions := range slices.Chunk(all, store.MaxCommands) {
		err := t.nextEntry(func(b *batch) error {
			for n, r := range revisions {
				b.begin(store.At(b.Src.TS.Index(), n))
				if err := loadRevision(b, r); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (t *loadTarget) Leases(leases []*kvpb.BackupLease) error {
	return t.entry(t.m.meta.Index+1, 0, func(b *batch) error {
		for _, l := range leases {
			if err := loadLease(b, l.Id, l.TtlMillis); err != nil {
				return err
			}
		}
		return b.commit()
	})
}

// Replay applies all steps of a command from the backup's journal. It then runs the sweeps of retention rules until none is due,
// unless the original cluster still had sweeps to do at that point.
func (t *loadTarget) Replay(c *command.Command, p *kvpb.BackupPage) (err error) {
	for c != nil && err == nil {
		err = t.nextEntry(func(b *batch) error {
			defer func(loading *command.Roster) { b.roster = loading }(b.roster)
			b.roster = &command.Roster{Version: uint32(capability.Retention)}
			b.meta.Time = max(b.meta.Time, p.Entry.TimeNanos) // TimedSince stays unset: the restored cluster has no history before its start
			b.RevMeta, b.replaying = stored.RevisionMeta{Time: b.meta.Time}, true
			more, err := t.m.features.appliers[featureOf(c)].Replay(c, p)
			if err != nil {
				return err
			} else if len(b.Changes) > 0 {
				return errors.New("it changes keys")
			}
			err = b.commit()
			if more {
				return err
			}
			c = nil
			if !p.Entry.SweepContinues && t.m.features.store.SweepDue() {
				c = backuppages.SweepCommand()
			}
			return err
		})
	}
	return err
}
