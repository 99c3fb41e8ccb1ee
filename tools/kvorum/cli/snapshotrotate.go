package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/backup"
	"github.com/kvorum/kvorum/libs/client"
)

// followOptions are the flags of `snapshot save --follow`.
type followOptions struct {
	stallTimeout, baseEvery time.Duration
	keepBases               int
}

func (o *followOptions) flags(fs *pflag.FlagSet) {
	fs.DurationVar(&o.stallTimeout, "stall-timeout", 5*time.Minute, "with --follow: exit with an error after this long without progress; 0: never")
	fs.DurationVar(&o.baseEvery, "base-every", 0, "with --follow: start a new base at this interval, such as 24h; 0: only after a gap in the history")
	fs.IntVar(&o.keepBases, "keep-bases", 0, "with --follow: delete all but the newest `N` bases and their events; 0: keep all")
}

func (o *followOptions) check(fs *pflag.FlagSet, follow bool) error {
	for _, name := range []string{"stall-timeout", "base-every", "keep-bases"} {
		if !follow && fs.Lookup(name).Changed {
			return usagef("--%s requires --follow", name)
		}
	}
	switch {
	case o.stallTimeout != 0 && o.stallTimeout < stallTimeoutMin:
		return usagef("--stall-timeout %v: want at least %v, or 0", o.stallTimeout, stallTimeoutMin)
	case o.baseEvery < 0:
		return usagef("--base-every %v: want 0 or more", o.baseEvery)
	case o.keepBases < 0:
		return usagef("--keep-bases %d: want 0 or more", o.keepBases)
	}
	return nil
}

// errBaseDue ends a run when --base-every has passed.
var errBaseDue = errors.New("a new base is due")

// errBaseTooNew rejects a scheduled base that has changes from after its time.
var errBaseTooNew = errors.New("the base has journal entries that the backup lacks")

// followSnapshot keeps the backup in a directory up to date until it is interrupted or stalls.
func followSnapshot(ctx context.Context, s *session, path string, o followOptions) (err error) {
	c, err := s.connect(ctx)
	if err != nil {
		return err
	}
	dir, err := backup.OpenDir(path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dir.Close()) }()
	ctx, progress, stop := watchdog(ctx, o.stallTimeout)
	defer stop()
	f := &following{followOptions: o, client: c, path: path, dir: dir, log: slog.New(slog.NewTextHandler(s.Err, nil)), advanced: time.Now()}
	f.progress = func() { f.advanced = time.Now(); progress() }
	for {
		err := f.attempt(ctx, s)
		retryable := api.KindOf(err).Retryable()
		switch {
		case errors.Is(context.Cause(ctx), errStalled):
			return fmt.Errorf("the backup in %s has made no progress for %v (--stall-timeout) and has everything up to revision %d: %w",
				path, o.stallTimeout, dir.Last().GetRevision(), f.cause())
		case errors.Is(err, errNewUID):
		case dir.Last() == nil:
			return err
		case errors.Is(err, errBaseDue):
			f.baseDue = true
		case errors.Is(err, client.ErrCompacted):
			fmt.Fprintf(s.Err, "kvorum: the history after revision %d was compacted: starting a new base\n", dir.Last().Revision)
			f.gap = true
		case ctx.Err() != nil && (retryable || errors.Is(err, ctx.Err()) || errors.Is(err, errSaveInterrupted)):
			_, err = fmt.Fprintf(s.Out, "%s has everything up to revision %d\n", path, dir.Last().Revision)
			return err
		case !retryable:
			return err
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
func (f *following) attempt(ctx context.Context, s *session) error {
	if err := f.identify(ctx); err != nil {
		return err
	}
	if f.dir.Last() == nil || f.gap || f.baseDue {
		if err := f.writeBase(ctx, s); err != nil {
			return err
		}
	}
	if f.keepBases > 0 {
		removed, err := f.dir.Prune(f.keepBases)
		if err != nil {
			return fmt.Errorf("pruning old bases: %w", err)
		} else if removed > 0 {
			f.log.Info("pruned old bases", "removed", removed, "kept", f.keepBases)
		}
	}
	return f.run(ctx)
}

// writeBase starts a new chain of files. A scheduled base is taken at the backup's last
// revision, so that no revision is missing between the chains.
func (f *following) writeBase(ctx context.Context, s *session) error {
	how := save{progress: f.progress}
	if f.baseDue && !f.gap {
		how.at = f.dir.Last()
	}
	done, err := s.saveNew(ctx, f.client, how, f.dir.NewBase, func(file *backup.File, is *backup.Summary) error {
		if err := f.checkUID(is.ClusterUID); err != nil {
			return err
		}
		if how.at.GetNextEntry() != 0 && is.NextEntry > how.at.NextEntry {
			return errBaseTooNew
		}
		return f.dir.Begin(file, is)
	})
	if errors.Is(err, errBaseTooNew) {
		f.baseDue = false // it is due again once the backup has those entries
		return nil
	} else if err != nil {
		return err
	}
	f.gap, f.baseDue = false, false
	fmt.Fprintf(s.Err, "%s begins with %d keys as of revision %d, and records changes continuously\n", f.path, done.Keys, done.Revision)
	return nil
}
