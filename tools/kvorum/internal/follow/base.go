package follow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/internal/backups/objstore"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/backup"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/feed"
)

const (
	// baseRetryMax bounds the pause after the upload of a scheduled base has failed. Each attempt reads
	// all keys, and no changes are saved while it does.
	baseRetryMax = 10 * time.Minute
	// holdEvery is how often a backup that writes a base tells the nodes where it will continue.
	holdEvery = 2 * time.Second
)

// Base describes a full backup that a SaveFunc is to write.
type Base struct {
	At       *kvpb.BackupPage // its revision and time; nil for the newest
	Progress func()           // to be called for each page
	Create   func() (Draft, error)
	Check    func(*backup.Summary) error // to be called before the draft is finished
}

// SaveFunc writes a base. It returns ErrInterrupted if ctx ends first.
type SaveFunc func(ctx context.Context, b Base) (backup.Summary, error)

// ErrInterrupted says that a full backup was not completed.
var ErrInterrupted = errors.New("interrupted: nothing was saved")

// errBaseDue ends an attempt, so that the next one begins with a base.
var errBaseDue = errors.New("a new base is due")

// errBaseTooNew rejects a base of the backup's last revision that includes later journal entries, which
// need not make a revision. The base gets the time of the backup's last page, so it would have changes
// from after its time.
var errBaseTooNew = errors.New("the base has journal entries that the backup lacks")

// wantsBase reports whether a backup that is up to date, and ends with a page, should begin a new chain.
// Besides the schedule, an upgrade of the cluster is a reason: only a new chain can record more of the
// journal than its base did.
func (r *recorder) wantsBase(last *kvpb.BackupPage) bool {
	scheduled := r.BaseEvery > 0 && r.dest.BaseDue(r.BaseEvery) && !time.Now().Before(r.baseAfter)
	lacksJournal := !hasJournal(last) && r.eventsTimed
	lacksLeases := r.leasesJournaledAt != 0 && last.Revision > r.leasesJournaledAt
	// BaseDue(0) says that there is a revision after the last base.
	return scheduled || (lacksJournal || lacksLeases) && r.dest.BaseDue(0)
}

// writeBase begins a new chain. Where possible, the base is as of the backup's last revision, so that no
// revision is missing between the chains. The first base, and one after a gap, is as of the newest.
//
// If a base is only due, and cannot be taken at that revision, writeBase returns nil without one. The
// old chain then goes on, and the base becomes due again at a later revision.
func (r *recorder) writeBase(ctx context.Context) error {
	base := Base{Create: r.dest.newBase}
	if (r.baseDue || r.dest.NeedsBase()) && !r.gap {
		base.At = r.dest.Last()
	}
	progress := r.progress
	if errors.Is(r.failure, objstore.ErrRemote) {
		progress = r.partialProgress // every upload might fail at its end, which must count as a stall
	}
	hold := r.holdHistory(ctx, base.At)
	base.Progress = func() {
		progress()
		hold()
	}
	base.Check = func(written *backup.Summary) error {
		if err := r.checkUID(written.ClusterUID); err != nil {
			return err
		}
		if hasJournal(base.At) && written.NextEntry > base.At.NextEntry {
			return errBaseTooNew
		}
		return nil
	}

	saved, err := r.save(ctx, base)
	tooNew := errors.Is(err, errBaseTooNew)
	if ctx.Err() == nil && !tooNew {
		keepsFailing := r.health.recordBase(err)
		if keepsFailing {
			r.log.Error("new bases keep failing: a restore takes ever longer, and nothing is pruned", "error", err)
		}
	}
	switch {
	case tooNew && r.dest.NeedsBase(): // the old chain cannot take the missing entries
		r.gap = true
		return r.writeBase(ctx)
	case tooNew:
		r.baseDue = false
		return nil
	case errors.Is(err, client.ErrCompacted) && base.At != nil && !r.dest.NeedsBase():
		r.baseDue = false // the nodes may have kept the events after the compacted revision
		return nil
	case errors.Is(err, objstore.ErrRemote):
		r.baseDue = false
		r.baseAfter = time.Now().Add(min(r.BaseEvery, baseRetryMax))
		return err
	case err != nil:
		return err
	}
	r.gap, r.baseDue = false, false
	fmt.Fprintf(r.stderr, "%s begins with %d keys as of revision %d, and records changes continuously\n", r.path, saved.Keys, saved.Revision)
	return nil
}

// holdHistory returns a function to call for each page of a base. The backup reads no events while
// it writes a base, so that function polls instead: the nodes then keep the events after the base,
// even if they are compacted meanwhile. at is nil for a base of the newest revision.
func (r *recorder) holdHistory(ctx context.Context, at *kvpb.BackupPage) func() {
	revision := cmp.Or(at.GetRevision(), r.identifiedAt)
	var polled time.Time
	return func() {
		if time.Since(polled) < holdEvery {
			return
		}
		limited, cancel := context.WithTimeout(ctx, holdEvery)
		defer cancel()
		// A failure costs nothing unless a compaction follows, which the feed then reports.
		_, _ = feed.Ask(limited, r.feed, api.SubjectFeed, &kvpb.FeedRequest{After: feed.Wire(feed.End(revision)), MaxBytes: 1})
		polled = time.Now()
	}
}
