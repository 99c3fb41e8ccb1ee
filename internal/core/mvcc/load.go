package mvcc

import (
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/backuppages"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Loader restores a backup into a new state. Keys keep their revisions and versions, the backup's events are applied on top of
// them, and Finish turns the result into the first state of a new cluster. The Loader refuses any content that no cluster could
// have saved. The state must not be opened before Finish, and is unusable after an error.
type Loader struct {
	target  *loadTarget
	restore *backuppages.Restore
}

var restoreRules = backuppages.RestoreRules{
	Check:      func(c *command.Command) error { return CheckWithin(c, ceilings) },
	Replayable: replayable, Parts: backupParts,
}

// NewLoader returns a Loader that writes to the empty state st. sorted is an optional faster writer for the keys, and may be nil.
func NewLoader(st store.State, sorted Sorted) (*Loader, error) {
	return newLoader(st, sorted, defaultLimits)
}

func newLoader(st store.State, sorted Sorted, l limits) (*Loader, error) {
	l.leaseKeys = max(l.leaseKeys, l.largeLeaseKeys) // a backup does not say in which order the keys were attached
	s := &loadState{st, sorted}
	m, err := open(s, 0, l)
	if err != nil {
		return nil, err
	}
	m.live, m.counts = nil, nil // loaded keys are not reported as changes
	loader := &Loader{target: &loadTarget{st: s, m: m}}
	loader.restore = backuppages.NewRestore(loader.target, restoreRules)
	return loader, nil
}

// Revision returns the revision that the pages loaded so far have reached.
func (l *Loader) Revision() int64 { return l.target.m.meta.Revision }

// Keys returns the number of keys in the state. Call it after Finish.
func (l *Loader) Keys() (int64, error) {
	r, err := l.target.m.Published().Range(&kvpb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, CountOnly: true})
	return r.GetCount(), err
}

// Add loads the next page.
func (l *Loader) Add(p *kvpb.BackupPage) error {
	if p.LastChange != nil {
		l.target.base.described = p.LastChange
	}
	return l.restore.Add(p)
}

// Verifier accepts the backups that a Loader accepts, without building a state. It keeps 16 bytes for each
// key, and a map entry for each key that has a lease or is changed by an event. The zero value is ready to use.
type Verifier struct {
	restore *backuppages.Restore
	keys    backuppages.Fingerprints
}

func (v *Verifier) started() *backuppages.Restore {
	if v.restore == nil {
		v.restore = backuppages.NewRestore(&v.keys, restoreRules)
	}
	return v.restore
}

// Add verifies the next page.
func (v *Verifier) Add(p *kvpb.BackupPage) error { return v.started().Add(p) }

// Complete returns nil if the pages added so far can be restored. More pages may be added afterwards.
func (v *Verifier) Complete() error {
	if err := v.started().Complete(); err != nil || v.restore.Auth == nil {
		return err
	}
	_, _, err := restoredAuth(v.restore.Auth)
	return err
}
