package backupcmd

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/tools/kvorum/internal/continuous"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// followOptions are the flags of `snapshot save --follow`.
type followOptions continuous.Options

func (o *followOptions) flags(fs *pflag.FlagSet) {
	fs.DurationVar(&o.StallTimeout, "stall-timeout", 5*time.Minute, "with --follow: exit with an error after this long without progress; 0: never")
	fs.DurationVar(&o.BaseEvery, "base-every", 0, "with --follow: start a new base at this interval, such as 24h; 0: only after a gap in the history")
	fs.IntVar(&o.KeepBases, "keep-bases", 0, "with --follow: delete all but the newest `N` bases and their events; 0: keep all")
	fs.DurationVar(&o.SegmentEvery, "segment-every", 10*time.Second, "with --follow, in S3 or encrypted: save changes at this interval, which a disaster can lose")
	fs.StringVar(&o.MetricsListen, "metrics-listen", "", "with --follow: `HOST:PORT` for /metrics, /livez and /readyz, without TLS or authentication")
}

func (o *followOptions) check(fs *pflag.FlagSet, following bool) error {
	for _, name := range []string{"stall-timeout", "base-every", "keep-bases", "segment-every", "metrics-listen"} {
		if !following && fs.Lookup(name).Changed {
			return subcommand.Usagef("--%s requires --follow", name)
		}
	}
	switch {
	case o.StallTimeout != 0 && o.StallTimeout < continuous.StallTimeoutMin:
		return subcommand.Usagef("--stall-timeout %v: want at least %v, or 0", o.StallTimeout, continuous.StallTimeoutMin)
	case o.BaseEvery < 0:
		return subcommand.Usagef("--base-every %v: want 0 or more", o.BaseEvery)
	case o.SegmentEvery < continuous.SegmentEveryMin:
		return subcommand.Usagef("--segment-every %v: want at least %v", o.SegmentEvery, continuous.SegmentEveryMin)
	case o.KeepBases < 0:
		return subcommand.Usagef("--keep-bases %d: want 0 or more", o.KeepBases)
	}
	return nil
}

// followSnapshot keeps the backup in a directory or S3 prefix up to date until it is interrupted or stalls.
func followSnapshot(ctx context.Context, s *subcommand.Session, path string, o followOptions) error {
	c, err := s.Connect(ctx)
	if err != nil {
		return err
	}
	revision, err := continuous.Run(ctx, c, path, continuous.Options(o), s.Err, func(ctx context.Context, b continuous.Base) (backup.Summary, error) {
		return saveNew(s, ctx, c, save{revision: b.Revision, progress: b.Progress, check: b.Check}, b.Create)
	})
	if err == nil {
		_, err = fmt.Fprintf(s.Out, "%s has everything up to revision %d\n", path, revision)
	}
	return err
}
