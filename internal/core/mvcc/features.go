package mvcc

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/backuppages"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/buckets"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/dedup"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/quotas"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// allFeatures lists the features in the order in which they are opened and saved in backups. Add new features at the end, because
// the cursor of a backup identifies a feature's section of the backup by its index.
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

// backupParts describes the backup sections of the features that save data in backups, in the order of allFeatures.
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

// checkFeature implements Check for a command that belongs to a feature.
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

// temporary reports whether a command's error may go away by itself. Such an error is not remembered with the message id, so that
// a retry can succeed.
func temporary(err error) bool {
	if err == nil {
		return false
	}
	for i := range allFeatures {
		isTemporary := allFeatures[i].Temporary
		if isTemporary != nil && isTemporary(err) {
			return true
		}
	}
	return err == dedup.ErrFull || IsLeaseLimit(err)
}

// purgedBy returns the keys whose values a command has purged, or false. resp is nil if the command has failed.
func purgedBy(c *command.Command, resp proto.Message, members *command.Roster) (feature.Purged, bool) {
	i := featureOf(c)
	if resp == nil || i < 0 || allFeatures[i].Purges == nil {
		return feature.Purged{}, false
	}
	return allFeatures[i].Purges(c, resp, members)
}

// An Applier's optional interfaces are found by type assertions at run time, so these declarations let the compiler check them.
var (
	_, _ feature.Observer           = (*retention.Applier)(nil), (*quotas.Applier)(nil)
	_    feature.Guard              = (*quotas.Applier)(nil)
	_    feature.Retainer           = (*retention.Applier)(nil)
	_    feature.CompactionObserver = (*quotas.Applier)(nil)
	_    feature.Owner              = (*buckets.Applier)(nil)
)

// features are the open features of a Machine.
type features struct {
	store               *featureStore
	journal             backuppages.JournalWriter
	appliers            []feature.Applier // one for each of allFeatures
	loaders             []feature.Applier // one for each of backupParts
	observers           []feature.Observer
	guards              []feature.Guard
	retainers           []feature.Retainer
	compactionObservers []feature.CompactionObserver
	owners              []feature.Owner

	// The appliers that provide snapshots for Published:
	retention *retention.Applier
	buckets   *buckets.Applier
	quotas    *quotas.Applier
}

// featureSnapshots are the immutable states of the features in a Published.
type featureSnapshots struct {
	rules     *retention.Rules
	buckets   buckets.Set
	removals  buckets.Removals
	quotas    []*kvpb.Quota
	journaled uint64 // the number of the journal's newest entry
}

func (f *features) snapshots() featureSnapshots {
	return featureSnapshots{rules: f.retention.Rules(), buckets: f.buckets.Set(), removals: f.buckets.Removals(), quotas: f.quotas.List(), journaled: f.journal.Last}
}

// withRole returns the appliers that implement an interface.
func withRole[Role any](appliers []feature.Applier) (found []Role) {
	for _, a := range appliers {
		if role, ok := a.(Role); ok {
			found = append(found, role)
		}
	}
	return found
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
	}
	f.observers = withRole[feature.Observer](f.appliers)
	f.guards = withRole[feature.Guard](f.appliers)
	f.retainers = withRole[feature.Retainer](f.appliers)
	f.compactionObservers = withRole[feature.CompactionObserver](f.appliers)
	f.owners = withRole[feature.Owner](f.appliers)
	f.journal.Store = f.store
	f.journal.Last, err = backuppages.LastJournalNumber(view)
	return err
}

func (f *features) apply(c *command.Command) (proto.Message, error) {
	if i := featureOf(c); i >= 0 {
		return f.appliers[i].Apply(c)
	}
	return nil, errNoCommand
}

// admit asks each feature.Guard whether the current command may commit, and returns the first refusal.
func (f *features) admit() error {
	for _, g := range f.guards {
		if err := g.Admit(); err != nil {
			return err
		}
	}
	return nil
}

// ownerOf returns the feature that owns a key which is being created by an addition or by a put with bucket_owned, or nil.
func (f *features) ownerOf(key []byte) feature.Owner {
	for _, o := range f.owners {
		if o.Claims(key) {
			return o
		}
	}
	return nil
}

// compacted tells the features of a compaction. index is the log entry that created the revision to which the store is compacted.
func (f *features) compacted(index uint64) error {
	for _, o := range f.compactionObservers {
		if err := o.Compact(index); err != nil {
			return err
		}
	}
	return nil
}

// wantValues reports whether a feature may read the values that the current command deletes.
func (f *features) wantValues() bool {
	return slices.ContainsFunc(f.retainers, feature.Retainer.WantsValues)
}

// discardTS returns the timestamp below which the store may discard versions. That is the timestamp of the compacted revision, or
// an earlier one if a feature still needs older values.
func (f *features) discardTS(compacted store.TS) store.TS {
	discard := compacted
	for _, r := range f.retainers {
		hold := r.Hold()
		if hold != 0 {
			discard = min(discard, hold)
		}
	}
	return discard
}

func (f *features) closeBatch() {
	for _, r := range f.retainers {
		r.Close()
	}
}

func (f *features) endCommand(b *batch) (err error) {
	for _, o := range f.observers {
		if b.Muts, err = o.EndCommand(b.Muts); err != nil {
			return err
		}
	}
	return nil
}

func (f *features) endPart(b *batch) (err error) {
	for _, o := range f.observers {
		if b.Muts, err = o.EndPart(b.Muts); err != nil {
			return err
		}
	}
	return nil
}

func (f *features) endEntry(b *batch, index uint64) {
	for _, o := range f.observers {
		b.Muts = o.EndEntry(index, b.Muts)
	}
}

func (f *features) endBatch() {
	for _, o := range f.observers {
		o.EndBatch()
	}
	f.store.b = nil
}

// commitAndJournal commits a command from the log, and records in the journal those of its effects that events do not show.
func (b *batch) commitAndJournal(c *command.Command) error {
	o := backuppages.JournalOutcome{Replay: b.replay, Swept: c.GetSweep() != nil, Marking: b.m.features.retention.Marking, Auth: c.GetAuth()}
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

// ScaleBucketSteps sets how many keys one step of a bucket's purge or deletion visits, so that simulations can use small steps.
// As with ScaleWindow, every Machine of the cluster needs the same setting before it applies anything.
func (m *Machine) ScaleBucketSteps(keys int) {
	m.limits.purgeKeys, m.features.buckets.StepKeys = keys, keys
}
