package processcmd

import (
	"context"

	"github.com/kvorum/kvorum/tools/kvorum/internal/confd"
	"github.com/kvorum/kvorum/tools/kvorum/internal/filesync"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

func (o *syncOptions) runConfd(ctx context.Context, s *subcommand.Session, args []string, debounce filesync.Debounce) error {
	for _, name := range []string{"template", "prefix", "key", "check", "reload", "mode", "owner"} {
		// The systemd unit passes --check and --reload also when they are empty.
		if f := o.flags.Lookup(name); f.Value.String() != f.DefValue {
			return subcommand.Usagef("--%s cannot be used with --confd: each resource has its own settings", name)
		}
	}
	switch {
	case o.report != "":
		return subcommand.Usagef("--report cannot be used with --confd, whose resources are updated separately: use --template")
	case o.confd == "":
		return subcommand.Usagef("--confd is empty")
	case len(args) == 2 && args[1] != "":
		return subcommand.Usagef("DIR cannot be used with --confd: usage: kvorum sync --confd DIRECTORY [PREFIX]")
	case o.interval < 0:
		return subcommand.Usagef("--interval %s: want 0 or more", o.interval)
	}
	config := confd.Config{Dir: o.confd, Debounce: debounce, HookTimeout: o.hookTimeout, AllowEmpty: o.allowEmpty, Logf: s.Logf}
	config.ReloadOutput = o.reloadOutput()
	if len(args) > 0 {
		config.Prefix = args[0]
	}
	if o.flags.Changed("interval") {
		config.Interval = &o.interval
	}
	if o.flags.Changed("sync-only") {
		config.SyncOnly = &o.syncOnly
	}
	resources, err := confd.Load(config)
	if err != nil {
		return err
	}
	if !o.once {
		return untilInterrupted(ctx, s, resources.Follow)
	}
	c, err := s.Connect(ctx)
	if err != nil {
		return err
	}
	return resources.Once(ctx, c)
}
