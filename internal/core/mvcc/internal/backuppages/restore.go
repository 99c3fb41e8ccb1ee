package backuppages

import (
	"errors"
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// RestoreTarget receives the contents of a backup. Its methods return an error for input that contradicts the keys or leases received so
// far.
type RestoreTarget interface {
	// Begin is called once, with the revision at which the backup's keys were saved.
	Begin(revision int64)
	// Keys adds the leases and keys of a page. The keys sort after all earlier ones.
	Keys(*kvpb.BackupPage) error
	// Part adds a feature's data from a page, if verify accepts it. number is the feature's index in RestoreRules.Parts.
	Part(number int, p *kvpb.BackupPage, verify func(feature.Keys) error) error
	// Revisions applies consecutive revisions. A revision changes each key at most once, unless its Rewrites is set.
	Revisions([]Revision) error
	// Leases grants leases. It ends a lease whose time to live is 0.
	Leases([]*kvpb.BackupLease) error
	// Replay applies the command of a page's journal entry.
	Replay(*command.Command, *kvpb.BackupPage) error
}

// RestoreRules are the state machine's own checks, which a restore applies to a backup.
type RestoreRules struct {
	// Check refuses a command that is invalid in any state.
	Check      func(*command.Command) error
	Replayable func(*command.Command) bool
	Parts      []feature.Backup
}

// Restore is the state of the restore of one backup. It is unusable after an error.
type Restore struct {
	Revision int64               // the revision reached so far; 0 before the first page
	Followed bool                // events have been applied on top of the keys
	Auth     *kvpb.BackupAuth    // the newest users and roles in the backup; not validated yet
	Gaps     []*kvpb.RevisionGap // the revisions that earlier restores have skipped

	target    RestoreTarget
	rules     RestoreRules
	verifiers []feature.Verifier // one for each of rules.Parts
	count     int64              // the number of keys that the pages announce
	loaded    int64              // the number of keys received
	last      []byte             // the last key received
	keysEnded bool               // a page with a feature's data has been added, so no more keys may follow
	put       *command.Command   // reused to check keys
}

// NewRestore begins a restore.
func NewRestore(target RestoreTarget, rules RestoreRules) *Restore {
	r := &Restore{target: target, rules: rules, put: &command.Command{Op: &command.Command_Put{Put: &kvpb.PutRequest{}}}}
	for _, part := range rules.Parts {
		r.verifiers = append(r.verifiers, part.NewVerifier())
	}
	return r
}

// Add restores the next page.
func (r *Restore) Add(p *kvpb.BackupPage) error {
	if err := r.head(p); err != nil {
		return err
	}
	c, err := r.checkEntries(p)
	if err == nil {
		err = r.keys(p)
	}
	if err == nil {
		err = r.parts(p)
	}
	if err == nil {
		err = r.events(p.Events, markingsOf(p, c))
	}
	if leases := finalLeases(p); err == nil && len(leases) > 0 {
		err = r.target.Leases(leases)
	}
	if err != nil {
		return err
	}
	if p.Revision != r.Revision {
		return fmt.Errorf("the backup continues with revision %d after revision %d: the revisions between them are missing", p.Revision, r.Revision)
	}
	if c != nil {
		if err := r.target.Replay(c, p); err != nil {
			return fmt.Errorf("the backup's journal entry %d: %w", p.Entry.Number, err)
		}
	}
	return nil
}

// Complete returns an error unless the pages so far are a whole backup.
func (r *Restore) Complete() (err error) {
	switch {
	case r.Revision == 0:
		return errors.New("the backup is empty")
	case r.loaded != r.count:
		return fmt.Errorf("the backup has %d keys, expected %d", r.loaded, r.count)
	}
	for _, v := range r.verifiers {
		err = errors.Join(err, v.Complete())
	}
	return err
}

// head records a page's key count, gaps, users and roles.
func (r *Restore) head(p *kvpb.BackupPage) error {
	if r.Revision == 0 {
		if p.Revision < 1 {
			return fmt.Errorf("the backup has invalid revision %d: revisions begin at 1", p.Revision)
		}
		r.Revision = p.Revision
		r.target.Begin(p.Revision)
	}
	for _, gap := range p.GetGaps() {
		earliest := int64(1)
		if n := len(r.Gaps); n > 0 {
			earliest = r.Gaps[n-1].GetBefore()
		}
		if gap.GetAfter() < earliest || gap.GetBefore() <= gap.GetAfter() || gap.GetBefore() > r.Revision {
			return fmt.Errorf("the backup has an invalid gap between revisions %d and %d", gap.GetAfter(), gap.GetBefore())
		}
		r.Gaps = append(r.Gaps, &kvpb.RevisionGap{After: gap.GetAfter(), Before: gap.GetBefore()})
	}
	r.count = max(r.count, p.Count)
	if more := p.Auth; more.GetContinues() && r.Auth != nil {
		r.Auth.Revision, r.Auth.Changes = max(r.Auth.Revision, more.Revision), append(r.Auth.Changes, more.Changes...)
	} else if more != nil {
		r.Auth = &kvpb.BackupAuth{Revision: more.Revision, Changes: slices.Clone(more.Changes)}
	}
	return nil
}

func (r *Restore) parts(p *kvpb.BackupPage) error {
	for i, part := range r.rules.Parts {
		if !part.In(p) {
			continue
		}
		r.keysEnded = true
		if r.Followed || r.loaded != r.count {
			return errors.New("the backup has retention rules, versions or quotas before its last key, or after events")
		}
		if err := r.target.Part(i, p, func(keys feature.Keys) error { return r.verifiers[i].Verify(p, r.Revision, keys) }); err != nil {
			return err
		}
	}
	return nil
}
