package retention

import (
	"encoding/binary"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// Store is what an Applier needs of the state machine.
type Store interface {
	feature.Store
	// Read returns a state that shows the features' rows as of before the batch, and the records of user keys as of the current
	// command.
	Read() feature.State
	// ChangedKey returns the key of a change of the current command, and Change returns the whole change.
	ChangedKey(sub int) []byte
	Change(sub int) feature.Record
	// RestOfRange returns the keys from the last changed key to the end of the large delete's range that contains that key, if
	// there is one.
	RestOfRange() keyspace.Range
}

// Applier applies the commands for retention rules, and retains the versions that any command replaces.
type Applier struct {
	// Marking says which markers the current command's deletes leave. EndCommand resets it.
	Marking Marking
	// LoadOwner is called during a restore with the bucket of each rule that belongs to a bucket.
	LoadOwner func(*kvpb.Bucket) error
	// Account, if not nil, is told the bytes of each retained version that is added or removed. See Writer.Account.
	Account func(key []byte, bytes int64)

	store  Store
	limits *WriteLimits
	rules  *Rules             // changed only through writer, which owns a copy
	writer *Writer            // the current batch's writer; nil until a command needs it
	effect []byte             // a buffer that the method digest reuses
	loaded []*kvpb.BackupRule // the rules that a restore has loaded, by their number in the backup
}

// Open reads the rules of a state.
func Open(view store.View, s Store, limits *WriteLimits) (*Applier, error) {
	rules, err := ReadRules(view)
	return &Applier{store: s, limits: limits, rules: rules}, err
}

// Rules returns the current rules. A result that was obtained between batches never changes.
func (a *Applier) Rules() *Rules { return a.rules }

// Writer returns the batch's writer, set to the current command.
func (a *Applier) Writer() *Writer {
	if a.writer == nil {
		s := a.store.Read()
		a.writer = newWriter(s.View(), a.rules, liveRecords{s}, *a.limits, a.digest)
		a.rules, a.writer.Account = a.writer.Rules, a.Account
	}
	c := a.store.Command()
	a.writer.Begin(c.TS, c.Time)
	a.writer.ExpireEarlierMarkers = c.Replayed || c.Roster.GetVersion() != uint32(capability.Retention)
	// During a restore, the roster does not have the real cluster version yet. The restored cluster will have the newest version.
	restoring := c.Replayed || !capability.Retention.In(c.Roster)
	a.writer.OwnedPuts = restoring || capability.OwnedPuts.In(c.Roster)
	return a.writer
}

// WantsValues implements feature.Retainer.
func (a *Applier) WantsValues() bool { return a.rules.Len() > 0 }

// Hold implements feature.Retainer.
func (a *Applier) Hold() store.TS { return a.rules.Hold() }

// digest adds a change that the Writer reports to the state's digest, encoded as
//
//	'H' | tag 1 | length 4 | key | numbers, 8 each
func (a *Applier) digest(tag byte, key []byte, numbers ...int64) {
	a.effect = feature.AppendEffect(append(a.effect[:0], 'H'), tag, key)
	for _, n := range numbers {
		a.effect = binary.BigEndian.AppendUint64(a.effect, uint64(n))
	}
	a.store.Digest(a.effect)
}

// record passes the current command's changes to the retention rules that cover their keys.
func (a *Applier) record() error {
	if a.rules.Len() == 0 {
		return nil
	}
	var buf [api.MaxNestedRules + 1]*Rule
	for sub := range a.store.Command().Changes {
		key := a.store.ChangedKey(sub)
		if (sub > 0 && a.Marking.Bulk && a.writer.Untouched(key)) || len(a.rules.Covering(buf[:0], key)) == 0 {
			continue
		}
		change := a.store.Change(sub)
		if err := a.Writer().Record(versionOf(&change), a.Marking); err != nil {
			return err
		}
	}
	return nil
}

// EndPart implements feature.Observer.
func (a *Applier) EndPart(muts []store.Mutation) ([]store.Mutation, error) {
	if err := a.record(); err != nil || a.writer == nil {
		return muts, err
	}
	return a.writer.EndPart(muts, a.store.RestOfRange), nil
}

// Spilled implements feature.Observer.
func (a *Applier) Spilled(view store.View) {
	if a.writer != nil {
		a.writer.Spilled(view)
	}
}

// EndCommand implements feature.Observer.
func (a *Applier) EndCommand(muts []store.Mutation) ([]store.Mutation, error) {
	if err := a.record(); err != nil {
		return nil, err
	}
	a.Marking = (Marking{})
	if a.writer != nil {
		muts = a.writer.EndCommand(muts)
	}
	return muts, nil
}

// EndEntry implements feature.Observer.
func (a *Applier) EndEntry(index uint64, muts []store.Mutation) []store.Mutation {
	if a.writer == nil {
		return muts
	}
	return a.writer.EndEntry(index, muts)
}

// Close implements feature.Retainer. It releases what a failed batch has left open.
func (a *Applier) Close() {
	if a.writer != nil {
		a.writer.Close()
	}
}

// EndBatch implements feature.Observer.
func (a *Applier) EndBatch() { a.writer = nil }
