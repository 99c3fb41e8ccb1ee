package continuous

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/kvorum/kvorum/internal/backups/encryption"
	"github.com/kvorum/kvorum/internal/backups/objstore"
	"github.com/kvorum/kvorum/internal/feed"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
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

// SegmentEveryMin is the shortest interval between segments. It equals the interval at which changes are written.
const SegmentEveryMin = writeEvery

// Run keeps the backup at path, a directory or S3 prefix, up to date until ctx ends, and returns the last
// revision that it has. It writes its log to stderr.
func Run(ctx context.Context, c Cluster, path string, o Options, stderr io.Writer, save SaveFunc) (revision int64, err error) {
	ctx, progress, stop := watchdog(ctx, o.StallTimeout)
	defer stop()
	log := slog.New(slog.NewTextHandler(stderr, nil))
	health := &health{segmentEvery: o.SegmentEvery, startedAt: time.Now()}
	stopServing, err := health.serve(o.MetricsListen, log)
	if err != nil {
		return 0, err
	}
	defer stopServing()
	dest, err := openDestination(ctx, path, o, log, progress)
	if err != nil && errors.Is(context.Cause(ctx), errStalled) {
		return 0, fmt.Errorf("%s could not be opened within %v (--stall-timeout)", path, o.StallTimeout)
	}
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, dest.Close()) }()
	r := &recorder{Options: o, save: save, stderr: stderr, cluster: c, path: path, dest: dest, log: log, health: health}
	r.feed, r.postponeStall = newFollower(c, feed.ContinuousBackup), progress
	defer repeat(ctx, r.holdWhileBlocked)()
	defer r.releaseBaseHistory()
	defer r.dropUpload()
	r.progress = func() {
		r.advancedAt = time.Now()
		health.advance(r.advancedAt)
		progress()
	}
	r.progress()
	return r.keepTrying(ctx)
}

// keepTrying repeats attempts until ctx ends or an error is permanent. If ctx ends after a base (full backup) was saved, and
// there was no permanent error, it returns the backup's last revision and no error.
func (r *recorder) keepTrying(ctx context.Context) (revision int64, err error) {
	for {
		r.health.recordSaved(r.dest.Saved(), confirmation{})
		err := r.attempt(ctx)
		// The cluster may be gone for good, so the appended pages are saved now, not with the next segment.
		if flushErr := r.dest.Flush(); flushErr != nil {
			err = flushErr
		}
		retryable := api.KindOf(err).Retryable() || errors.Is(err, objstore.ErrRemote)
		switch {
		case errors.Is(context.Cause(ctx), errStalled):
			return 0, fmt.Errorf("the backup in %s has made no progress for %v (--stall-timeout) and has everything up to revision %d: %w",
				r.path, r.StallTimeout, r.dest.Saved().GetRevision(), r.stallCause())
		case errors.Is(err, feed.ErrReplaced):
			// The next attempt finds out whether this is still the same cluster.
		case r.dest.Last() == nil && (err != errOldVersion || ctx.Err() != nil):
			// A backup that has no base yet fails at once, because its settings are probably wrong. The exception is errOldVersion,
			// after which it waits for the cluster version to rise.
			return 0, err
		case errors.Is(err, errBaseDue):
			r.baseDue = true
		case errors.Is(err, client.ErrCompacted):
			fmt.Fprintf(r.stderr, "kvorum: the history after revision %d was compacted: starting a new base\n", r.dest.Last().Revision)
			r.dropUpload()
			r.gap = true
		case ctx.Err() != nil && (retryable || errors.Is(err, ctx.Err()) || errors.Is(err, ErrInterrupted)):
			return max(r.dest.Last().Revision, r.dest.Saved().GetRevision()), nil
		case !retryable:
			return 0, err
		default:
			r.failure = err
			r.log.Warn("retrying the backup", "error", err)
			wait.Sleep(ctx, writeEvery)
		}
	}
}

// attempt checks the cluster's identity, writes a base if one is needed, prunes old chains, and records
// changes. It never returns nil.
func (r *recorder) attempt(ctx context.Context) error {
	if r.upload != nil && (r.baseDue || r.dest.NeedsBase()) {
		if err := r.finishUpload(ctx); err != nil {
			return err
		}
	}
	if err := r.identify(ctx); err != nil {
		return err
	}
	if r.dest.Last() == nil || r.gap || r.baseDue || r.dest.NeedsBase() {
		if err := r.writeBase(ctx); err != nil {
			return err
		}
	}
	if err := r.prune(); err != nil {
		return err
	}
	return r.record(ctx)
}

func (r *recorder) prune() error {
	removed, err := r.dest.prune(r.KeepBases)
	if err != nil {
		return fmt.Errorf("pruning old bases: %w", err)
	}
	if removed > 0 {
		r.log.Info("pruned old bases", "removed", removed, "kept", r.KeepBases)
	}
	return nil
}
