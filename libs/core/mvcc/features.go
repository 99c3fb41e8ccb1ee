package mvcc

import (
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/buckets"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/journal"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/quotas"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/libs/core/store"
)

// allFeatures lists the features in the order in which they are opened and saved. Append new ones: the
// cursor of a backup has the number of a part.
var allFeatures = []struct {
	feature.Definition
	open func(*Machine, store.View) (feature.Applier, error)
}{
	{retention.Feature(buckets.Owner{}), func(m *Machine, view store.View) (_ feature.Applier, err error) {
		m.features.retention, err = retention.Open(view, m.features.store, &m.limits.retention)
		return m.features.retention, err
	}},
	{buckets.Feature, func(m *Machine, view store.View) (_ feature.Applier, err error) {
		m.features.buckets, err = buckets.Open(view, m.features.store, m.features.retention, m.limits.purgeKeys)
		return m.features.buckets, err
	}},
	{quotas.Feature, func(m *Machine, view store.View) (_ feature.Applier, err error) {
		m.features.quotas, err = quotas.Open(view, m.features.store, m.features.retention, m.limits.retention.StepRows)
		m.features.buckets.SetQuota = m.features.quotas.SetBucket
		return m.features.quotas, err
	}},
}

// backupParts are those of the features that have one.
var backupParts = func() (parts []feature.Backup) {
	for _, f := range allFeatures {
		if f.Backup != nil {
			parts = append(parts, f.Backup)
		}
	}
	return parts
}()

// featureOf returns the index of the feature that applies a command, or -1.
func featureOf(c *command.Command) int {
	for i := range allFeatures {
		if allFeatures[i].Owns(c) {
			return i
		}
	}
	return -1
}

// checkFeature is Check for a command that is not the state machine's own.
func checkFeature(c *command.Command) *api.Error {
	if i := featureOf(c); i >= 0 {
		return allFeatures[i].Check(c)
	}
	return errNoCommand
}

// replayable reports whether a restore accepts a command from the journal.
func replayable(c *command.Command) bool {
	i := featureOf(c)
	return i >= 0 && allFeatures[i].Replayable(c)
}

var _, _ feature.Observer = (*retention.Applier)(nil), (*quotas.Applier)(nil)

// features are the open features of a Machine.
type features struct {
	store     *featureStore
	journal   journal.Writer
	appliers  []feature.Applier // of allFeatures
	loaders   []feature.Applier // of backupParts
	observers []feature.Observer
	guards    []feature.Guard

	// Those that have snapshots for Published:
	retention *retention.Applier
	buckets   *buckets.Applier
	quotas    *quotas.Applier
}

func (m *Machine) openFeatures(view store.View) (err error) {
	f := &m.features
	f.store = &featureStore{}
	for _, one := range allFeatures {
		a, err := one.open(m, view)
		if err != nil {
			return err
		}
		f.appliers = append(f.appliers, a)
		if one.Backup != nil {
			f.loaders = append(f.loaders, a)
		}
		if o, ok := a.(feature.Observer); ok {
			f.observers = append(f.observers, o)
		}
		if g, ok := a.(feature.Guard); ok {
			f.guards = append(f.guards, g)
		}
	}
	f.journal.Store = f.store
	f.journal.Last, err = journal.Last(view)
	return err
}

func (f *features) apply(c *command.Command) (proto.Message, error) {
	if i := featureOf(c); i >= 0 {
		return f.appliers[i].Apply(c)
	}
	return nil, errNoCommand
}

// admit lets the guards refuse the current command.
func (f *features) admit() error {
	for _, g := range f.guards {
		if err := g.Admit(); err != nil {
			return err
		}
	}
	return nil
}

func (f *features) endCommand(b *batch) (err error) {
	for _, o := range f.observers {
		if b.muts, err = o.EndCommand(b.muts); err != nil {
			return err
		}
	}
	return nil
}

func (f *features) endPart(b *batch) (err error) {
	for _, o := range f.observers {
		if b.muts, err = o.EndPart(b.muts); err != nil {
			return err
		}
	}
	return nil
}

func (f *features) endEntry(b *batch, index uint64) {
	for _, o := range f.observers {
		b.muts = o.EndEntry(index, b.muts)
	}
}

func (f *features) endBatch() {
	for _, o := range f.observers {
		o.EndBatch()
	}
	f.store.b = nil
}

// commitAndJournal commits a command of the log, and records what its events do not show.
func (b *batch) commitAndJournal(c *command.Command) error {
	o := journal.Outcome{Replay: b.replay, Swept: c.GetSweep() != nil, Marking: b.m.features.retention.Marking, Auth: c.GetAuth()}
	if o.Auth != nil {
		o.AuthRevision = b.auth.Settings.Revision
	}
	if n := len(b.timers); n > b.timed && b.timers[n-1].Lease != 0 {
		o.Lease, o.LeaseMillis = b.timers[n-1].Lease, b.timers[n-1].TTLMillis
	}
	if err := b.commit(); err != nil {
		return err
	}
	return b.m.features.journal.Record(o)
}
