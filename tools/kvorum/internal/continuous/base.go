package continuous

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/internal/backups/objstore"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// baseRetryMax bounds the pause after the upload of a scheduled base (full backup) has failed. Each attempt reads all keys.
const baseRetryMax = 10 * time.Minute

// Base describes a full backup that a SaveFunc is to write.
type Base struct {
	Revision int64  // 0 for the newest
	Progress func() // to be called for each page
	Create   func() (Draft, error)
	Check    func(*backup.Summary) error // to be called before the draft is finished; may be nil
}

// SaveFunc writes a base. It returns ErrInterrupted if ctx ends first.
type SaveFunc func(ctx context.Context, b Base) (backup.Summary, error)

// ErrInterrupted says that a full backup was not completed.
var ErrInterrupted = errors.New("interrupted: nothing was saved")

// errBaseDue ends an attempt of the recorder, so that the next attempt starts a new base (full backup), or completes the base in
// the background.
var errBaseDue = errors.New("a new base is due")

// wantsBase reports whether BaseEvery asks for a new base (full backup).
func (r *recorder) wantsBase() bool {
	return r.upload == nil && r.BaseEvery > 0 && r.dest.BaseDue(r.BaseEvery) && !time.Now().Before(r.baseAfter)
}

// writeBase begins a new chain with a base (full backup). Where possible, the base is as of the backup's last revision, so that
// no revision is missing between the chains. The first base, and a base after a gap in the history, is as of the cluster's newest
// revision.
//
// If the backup is in segments and its old chain can continue meanwhile, writeBase only starts the upload: see background.go.
func (r *recorder) writeBase(ctx context.Context) error {
	var at *kvpb.BackupPage
	if (r.baseDue || r.dest.NeedsBase()) && !r.gap {
		at = r.dest.Last()
	}
	optional := at != nil && !r.dest.NeedsBase()
	if dest, ok := r.dest.(inSegments); ok && optional {
		return r.startUpload(ctx, dest.Writer)
	}
	base := Base{Revision: at.GetRevision(), Progress: r.progress}
	if errors.Is(r.failure, objstore.ErrRemote) {
		// After a failure of the object store, every upload might fail at its end, which must count as a stall.
		base.Progress = r.partialProgress
	}
	base.Create = func() (Draft, error) {
		draft, err := r.dest.newBase()
		return r.dated(ctx, draft, at), err
	}
	base.Check = func(written *backup.Summary) error {
		if err := r.checkUID(written.ClusterUID); err != nil || !optional {
			return err
		}
		// The old chain gets the journal entries that the base includes, so that every time can be restored.
		r.pending, r.journal = pendingEvents{}, pendingEntries{end: written.NextEntry}
		return r.writePending(ctx)
	}
	r.holdFrom(ctx, cmp.Or(base.Revision, r.identifiedAt))
	saved, err := r.save(ctx, base)
	return r.baseEnded(ctx, saved, optional, err)
}

// baseEnded records the result of a base. optional says that the base was only scheduled, so the old chain can continue if it
// fails.
func (r *recorder) baseEnded(ctx context.Context, saved backup.Summary, optional bool, err error) error {
	if ctx.Err() == nil && r.health.recordBase(err) {
		r.log.Error("new bases keep failing: a restore takes ever longer, and nothing is pruned", "error", err)
	}
	r.baseDue = false
	switch {
	case errors.Is(err, client.ErrCompacted) && optional:
		return nil // the nodes may have kept the events after the compacted revision
	case errors.Is(err, objstore.ErrRemote), errors.Is(err, errBaseOutdated):
		r.baseAfter = time.Now().Add(min(r.BaseEvery, baseRetryMax))
		return err
	case err != nil:
		return err
	}
	r.gap = false
	fmt.Fprintf(r.stderr, "%s begins with %d keys as of revision %d, and records changes continuously\n", r.path, saved.Keys, saved.Revision)
	return nil
}

// datedDraft is a Draft that sets the time of each page, because the nodes do not know the time of a past revision.
type datedDraft struct {
	Draft
	timeOf    func(first []byte) (*kvpb.BackupPage, error)
	timestamp []byte // an encoded page that has only the time
}

func (d *datedDraft) AddEncoded(page []byte) error {
	if d.timestamp == nil {
		timestamp, err := d.timeOf(page)
		if err != nil {
			return err
		}
		if d.timestamp, err = proto.Marshal(timestamp); err != nil {
			return err
		}
	}
	return d.Draft.AddEncoded(append(slices.Clip(page), d.timestamp...))
}

// dated wraps draft so that the base gets the timestamp of at, the backup's last page. It returns draft unchanged if at is nil.
// Although the base has the same revision as that page, it can include later journal entries, such as the grant of a lease. The
// base then gets the time of the last such entry.
func (r *recorder) dated(ctx context.Context, draft Draft, at *kvpb.BackupPage) Draft {
	if at == nil {
		return draft
	}
	return &datedDraft{Draft: draft, timeOf: func(first []byte) (*kvpb.BackupPage, error) {
		timestamp := &kvpb.BackupPage{TimeMillis: at.TimeMillis}
		var base backup.Summary
		if err := base.AddEncoded(first); err != nil || base.NextEntry <= at.NextEntry {
			return timestamp, err
		}
		answer, err := r.askAnyCluster(ctx, &kvpb.BackupRequest{Entry: base.NextEntry - 1})
		advanceTime(timestamp, answer.Entry.GetTimeNanos())
		return timestamp, err
	}}
}
