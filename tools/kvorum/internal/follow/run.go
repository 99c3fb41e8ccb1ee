package follow

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/kvorum/kvorum/internal/backups/encryption"
	"github.com/kvorum/kvorum/internal/backups/objstore"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/backup"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/feed"
)

// Options say when a backup gives up, and when it starts and deletes bases. Zero disables each.
type Options struct {
	StallTimeout time.Duration // how long it may make no progress; at least StallTimeoutMin
	BaseEvery    time.Duration // the interval between bases
	KeepBases    int           // how many bases stay, with their events

	Recipients   encryption.Recipients
	SegmentEvery time.Duration // the interval between segments; at least SegmentEveryMin

	MetricsListen string // the address for metrics and probes
}

// SegmentEveryMin is the interval at which changes are collected.
const SegmentEveryMin = writeEvery

// baseRetryMax bounds the pause after the upload of a scheduled base has failed. Each attempt reads
// all keys, and no changes are saved while it does.
const baseRetryMax = 10 * time.Minute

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

// errBaseDue ends a run when --base-every has passed.
var errBaseDue = errors.New("a new base is due")

// errBaseTooNew rejects a scheduled base that has changes from after its time.
var errBaseTooNew = errors.New("the base has journal entries that the backup lacks")

// Run keeps the backup at path, a directory or S3 prefix, up to date until ctx ends, and returns the last
// revision that it has. It writes its log to stderr.
func Run(ctx context.Context, c *client.Client, path string, o Options, stderr io.Writer, save SaveFunc) (revision int64, err error) {
	ctx, progress, stop := watchdog(ctx, o.StallTimeout)
	defer stop()
	log := slog.New(slog.NewTextHandler(stderr, nil))
	health := &health{}
	stopServing, err := health.serve(o.MetricsListen, log)
	if err != nil {
		return 0, err
	}
	defer stopServing()
	// The wait for a crashed writer's lease is bounded, and may be longer than the stall timeout.
	dir, err := openDestination(ctx, path, o, log, progress)
	if err != nil && errors.Is(context.Cause(ctx), errStalled) {
		return 0, fmt.Errorf("%s could not be opened within %v (--stall-timeout)", path, o.StallTimeout)
	} else if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, dir.Close()) }()
	f := &following{Options: o, save: save, stderr: stderr, client: c, path: path, dir: dir, log: log, health: health}
	f.feed = feed.Named(c, "backup "+rand.Text())
	f.progress = func() {
		f.advanced = time.Now()
		health.advance(f.advanced)
		progress()
	}
	f.progress()
	for {
		err := f.attempt(ctx)
		// The cluster may be gone for good, so nothing waits for the next segment.
		if failed := dir.Flush(); failed != nil {
			err = failed
		}
		retryable := api.KindOf(err).Retryable() || errors.Is(err, objstore.ErrRemote)
		switch {
		case errors.Is(context.Cause(ctx), errStalled):
			return 0, fmt.Errorf("the backup in %s has made no progress for %v (--stall-timeout) and has everything up to revision %d: %w",
				path, o.StallTimeout, dir.Saved().GetRevision(), f.cause())
		case errors.Is(err, errNewUID), errors.Is(err, feed.ErrReplaced): // the next attempt identifies the cluster
		case dir.Last() == nil && (err != errNoUID || ctx.Err() != nil):
			return 0, err
		case errors.Is(err, errBaseDue):
			f.baseDue = true
		case errors.Is(err, client.ErrCompacted):
			fmt.Fprintf(f.stderr, "kvorum: the history after revision %d was compacted: starting a new base\n", dir.Last().Revision)
			f.gap = true
		case ctx.Err() != nil && (retryable || errors.Is(err, ctx.Err()) || errors.Is(err, ErrInterrupted)):
			return dir.Last().Revision, nil
		case !retryable:
			return 0, err
		default:
			f.failure = err
			f.log.Warn("retrying the backup", "error", err)
			select {
			case <-time.After(writeEvery):
			case <-ctx.Done():
			}
		}
	}
}

// attempt checks the cluster's identity, writes a base if one is needed, and records events.
func (f *following) attempt(ctx context.Context) error {
	if err := f.identify(ctx); err != nil {
		return err
	}
	if f.dir.Last() == nil || f.gap || f.baseDue || f.dir.NeedsBase() {
		if err := f.writeBase(ctx); err != nil {
			return err
		}
	}
	removed, err := f.dir.prune(f.KeepBases)
	if err != nil {
		return fmt.Errorf("pruning old bases: %w", err)
	} else if removed > 0 {
		f.log.Info("pruned old bases", "removed", removed, "kept", f.KeepBases)
	}
	return f.run(ctx)
}

// writeBase starts a new chain of files. A scheduled base is taken at the backup's last
// revision, so that no revision is missing between the chains.
func (f *following) writeBase(ctx context.Context) error {
	base := Base{Progress: f.progress, Create: f.dir.newBase}
	if errors.Is(f.failure, objstore.ErrRemote) {
		base.Progress = f.working // the upload might fail at its end for ever
	}
	if (f.baseDue || f.dir.NeedsBase()) && !f.gap {
		base.At = f.dir.Last()
	}
	progress, hold := base.Progress, f.holdHistory(ctx, base.At)
	base.Progress = func() { progress(); hold() }
	base.Check = func(is *backup.Summary) error {
		if err := f.checkUID(is.ClusterUID); err != nil {
			return err
		}
		if base.At.GetNextEntry() != 0 && is.NextEntry > base.At.NextEntry {
			return errBaseTooNew
		}
		return nil
	}
	done, err := f.save(ctx, base)
	if ctx.Err() == nil && !errors.Is(err, errBaseTooNew) && f.health.recordBase(err) {
		f.log.Error("new bases keep failing: a restore takes ever longer, and nothing is pruned", "error", err)
	}
	switch {
	case errors.Is(err, errBaseTooNew) && f.dir.NeedsBase():
		f.gap = true
		return f.writeBase(ctx)
	case errors.Is(err, errBaseTooNew):
		f.baseDue = false // it is due again once the backup has those entries
		return nil
	case errors.Is(err, client.ErrCompacted) && base.At != nil && !f.dir.NeedsBase():
		f.baseDue = false // the nodes may have kept the events, and it is due again after them
		return nil
	case errors.Is(err, objstore.ErrRemote):
		f.baseDue, f.baseAfter = false, time.Now().Add(min(f.BaseEvery, baseRetryMax))
		return err
	case err != nil:
		return err
	}
	f.gap, f.baseDue = false, false
	fmt.Fprintf(f.stderr, "%s begins with %d keys as of revision %d, and records changes continuously\n", f.path, done.Keys, done.Revision)
	return nil
}
