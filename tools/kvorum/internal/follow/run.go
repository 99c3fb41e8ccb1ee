package follow

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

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
}

// Base describes a full backup that a SaveFunc is to write.
type Base struct {
	At       *kvpb.BackupPage // its revision and time; nil for the newest
	Progress func()           // to be called for each page
	Create   func() (*backup.File, error)
	Finish   func(*backup.File, *backup.Summary) error // completes the file
}

// SaveFunc writes a base. It returns ErrInterrupted if ctx ends first.
type SaveFunc func(ctx context.Context, b Base) (backup.Summary, error)

// ErrInterrupted says that a full backup was not completed.
var ErrInterrupted = errors.New("interrupted: nothing was saved")

// errBaseDue ends a run when --base-every has passed.
var errBaseDue = errors.New("a new base is due")

// errBaseTooNew rejects a scheduled base that has changes from after its time.
var errBaseTooNew = errors.New("the base has journal entries that the backup lacks")

// Run keeps the backup in the directory at path up to date until ctx ends, and returns the last
// revision that it has. It writes its log to stderr.
func Run(ctx context.Context, c *client.Client, path string, o Options, stderr io.Writer, save SaveFunc) (revision int64, err error) {
	dir, err := backup.OpenDir(path)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, dir.Close()) }()
	ctx, progress, stop := watchdog(ctx, o.StallTimeout)
	defer stop()
	f := &following{Options: o, save: save, stderr: stderr, client: c, path: path, dir: dir, log: slog.New(slog.NewTextHandler(stderr, nil)), advanced: time.Now()}
	f.progress = func() { f.advanced = time.Now(); progress() }
	for {
		err := f.attempt(ctx)
		retryable := api.KindOf(err).Retryable()
		switch {
		case errors.Is(context.Cause(ctx), errStalled):
			return 0, fmt.Errorf("the backup in %s has made no progress for %v (--stall-timeout) and has everything up to revision %d: %w",
				path, o.StallTimeout, dir.Last().GetRevision(), f.cause())
		case errors.Is(err, errNewUID), errors.Is(err, feed.ErrReplaced): // the next attempt identifies the cluster
		case dir.Last() == nil:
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
	if f.dir.Last() == nil || f.gap || f.baseDue {
		if err := f.writeBase(ctx); err != nil {
			return err
		}
	}
	if f.KeepBases > 0 {
		removed, err := f.dir.Prune(f.KeepBases)
		if err != nil {
			return fmt.Errorf("pruning old bases: %w", err)
		} else if removed > 0 {
			f.log.Info("pruned old bases", "removed", removed, "kept", f.KeepBases)
		}
	}
	return f.run(ctx)
}

// writeBase starts a new chain of files. A scheduled base is taken at the backup's last
// revision, so that no revision is missing between the chains.
func (f *following) writeBase(ctx context.Context) error {
	base := Base{Progress: f.progress, Create: f.dir.NewBase}
	if f.baseDue && !f.gap {
		base.At = f.dir.Last()
	}
	base.Finish = func(file *backup.File, is *backup.Summary) error {
		if err := f.checkUID(is.ClusterUID); err != nil {
			return err
		}
		if base.At.GetNextEntry() != 0 && is.NextEntry > base.At.NextEntry {
			return errBaseTooNew
		}
		return f.dir.Begin(file, is)
	}
	done, err := f.save(ctx, base)
	if errors.Is(err, errBaseTooNew) {
		f.baseDue = false // it is due again once the backup has those entries
		return nil
	} else if err != nil {
		return err
	}
	f.gap, f.baseDue = false, false
	fmt.Fprintf(f.stderr, "%s begins with %d keys as of revision %d, and records changes continuously\n", f.path, done.Keys, done.Revision)
	return nil
}
