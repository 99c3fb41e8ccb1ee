package processcmd

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/filesync"
	"github.com/kvorum/kvorum/tools/kvorum/internal/hook"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyfile"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyset"
	"github.com/kvorum/kvorum/tools/kvorum/internal/render"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// syncOptions are the flags of sync.
type syncOptions struct {
	flags                                       *pflag.FlagSet
	guard                                       *subcommand.NameGuard
	report                                      string
	templates, prefixes, keys                   []string
	check, reload, mode, owner, debounce, confd string
	hookTimeout, interval                       time.Duration
	once, allowEmpty, syncOnly                  bool
}

// SyncCommand returns kvorum sync.
func SyncCommand() *subcommand.Command {
	fs := subcommand.FlagSet()
	o := &syncOptions{flags: fs}
	fs.StringArrayVar(&o.templates, "template", nil, "`SRC:DEST`: render the Go template SRC to the file DEST in DIR, or to several files if DEST ends with /; repeatable")
	fs.StringArrayVar(&o.prefixes, "prefix", nil, "another `PREFIX` that templates read, at the same revision; repeatable")
	fs.StringArrayVar(&o.keys, "key", nil, "a single `KEY` that templates read; repeatable. With it, PREFIX may be left out")
	fs.BoolVar(&o.once, "once", false, "update the files once and exit")
	fs.StringVar(&o.check, "check", "", "shell `COMMAND` that must accept the new files, which are in $KVORUM_DIR, before they are installed")
	fs.StringVar(&o.reload, "reload", "", "shell `COMMAND` to run after files have changed")
	input.AllowJoinedEmpty(fs, "check", "reload") // for kvorum-sync@.service
	reportFlag(fs, &o.report)
	fs.DurationVar(&o.hookTimeout, "hook-timeout", time.Minute, "timeout of each check and reload")
	fs.StringVar(&o.debounce, "debounce", "", "`MIN:MAX`: update when no key has changed for MIN, but at most MAX after a change")
	fs.StringVar(&o.mode, "mode", "", "octal `MODE` of the files; by default that of the replaced file, or 0600")
	fs.StringVar(&o.owner, "owner", "", "`USER[:GROUP]` of the files; by default that of the replaced file")
	fs.BoolVar(&o.allowEmpty, "allow-empty", false, "accept a prefix without keys, and a template that renders nothing")
	fs.StringVar(&o.confd, "confd", "", "run the template resources of confd's `DIRECTORY`, such as /etc/confd")
	fs.DurationVar(&o.interval, "interval", 0, "with --confd: read conf.d again and render every `DURATION`; by default as in confd.toml, or 10m")
	fs.BoolVar(&o.syncOnly, "sync-only", false, "with --confd: write the files without running check_cmd and reload_cmd")
	o.guard = subcommand.NewNameGuard(fs)
	return &subcommand.Command{
		Name: "sync", Args: "PREFIX DIR", Summary: "keep files in sync with a prefix", Most: 2, Flags: fs,
		Example: "kvorum sync /app/ /etc/app\nkvorum sync --key /db/primary /etc/haproxy --template db.tmpl:haproxy.cfg\nkvorum sync --confd /etc/confd --once",
		Details: "Writes a file for each key or, with --template, only the templates. The files reflect one revision and are replaced\n" +
			"atomically. --reload runs once for a transaction, and not if the files are unchanged. If the check fails, a required key is\n" +
			"missing or the cluster is unreachable, the files stay as they are. A file is deleted only with its key, and if it is unmodified.\n\n" +
			"Templates read keys with get KEY, lookup KEY, exists KEY, list PREFIX, dirs PREFIX and match PATTERN. Their other functions are\n" +
			"json, toJSON, default, trim, lower, upper, contains, split, join, replace, base, dir and env. In a template whose\n" +
			"DEST ends with /, file NAME begins the next file, and the files that it no longer names are deleted.\n" +
			"Without DIR, each DEST is a path, and DIR is the directory of the first. With --key, a single argument is DIR.\n\n" +
			"With --confd, the resources in conf.d name the keys, files and commands, and templates have confd's functions. There is no\n" +
			"DIR, and PREFIX is optional: like confd's -prefix, it replaces the prefix of every resource.",
		Run: o.run,
	}
}

func (o *syncOptions) run(ctx context.Context, s *subcommand.Session, args []string) error {
	if o.hookTimeout <= 0 {
		return subcommand.Usagef("--hook-timeout %s: want more than 0", o.hookTimeout)
	}
	debounce, err := filesync.ParseDebounce(o.debounce)
	if err != nil {
		return subcommand.Usagef("%v", err)
	}
	hook.ReapOrphans(context.WithoutCancel(ctx)) // a reload continues after ctx ends
	if o.flags.Changed("confd") {
		return o.runConfd(ctx, s, args, debounce)
	}
	config, err := o.config(args)
	if err != nil {
		return err
	}
	config.Logf, config.Reload.Logf = s.Logf, s.Logf
	return o.runDir(ctx, s, config, debounce)
}

// reloadOutput returns the file that reload commands, and daemons that they start, write to. It returns nil if their output must
// be captured instead. That is the case with --once if stderr is a pipe or socket: a script that reads it waits until every
// writer has closed it, which a daemon would never do.
func (o *syncOptions) reloadOutput() *os.File {
	info, err := os.Stderr.Stat()
	if err != nil || (o.once && info.Mode()&(os.ModeNamedPipe|os.ModeSocket) != 0) {
		return nil
	}
	return os.Stderr
}

func (o *syncOptions) config(args []string) (config filesync.Config, err error) {
	switch {
	case len(args) == 0 && len(o.keys) == 0:
		return config, subcommand.Usagef("%s: usage: kvorum sync PREFIX DIR", subcommand.Given(0))
	case o.flags.Changed("interval"):
		return config, subcommand.Usagef("--interval needs --confd")
	case o.syncOnly:
		return config, subcommand.Usagef("--sync-only needs --confd")
	case len(o.prefixes) > 0 && len(o.templates) == 0:
		return config, subcommand.Usagef("--prefix needs --template")
	case len(o.keys) > 0 && len(o.templates) == 0:
		return config, subcommand.Usagef("--key needs --template")
	case o.report != "" && o.once:
		return config, subcommand.Usagef("--report cannot be used with --once: a report lasts only while sync runs")
	}
	config.AllowEmpty = o.allowEmpty
	config.Check = hook.Command{Name: "--check", Line: o.check, Timeout: o.hookTimeout}
	config.Reload = hook.Command{Name: "--reload", Line: o.reload, Timeout: o.hookTimeout, Output: o.reloadOutput()}
	if err := o.setSources(&config, args); err != nil {
		return config, err
	}
	if config.Attributes, err = keyfile.ParseFileAttributes(o.mode, o.owner); err != nil {
		return config, subcommand.Usagef("%v", err)
	}
	if err = addTemplates(&config, o.templates); err == nil && config.Dir == "" {
		err = subcommand.Usagef("DIR is missing: usage: kvorum sync PREFIX DIR")
	}
	return config, err
}

// setSources sets the keys that are read, and the directory if it is given.
func (o *syncOptions) setSources(config *filesync.Config, args []string) (err error) {
	if len(o.keys) > 0 && len(args) < 2 {
		args = append([]string{""}, args...)
	}
	if len(args) == 2 {
		config.Dir = args[1]
	}
	if args[0] != "" || len(o.keys) == 0 {
		if config.Prefix, err = o.guard.PrefixOf(args[0]); err != nil {
			return err
		}
	}
	for _, arg := range o.prefixes {
		if !strings.HasPrefix(arg, "/") {
			return subcommand.Usagef("--prefix %s: it must begin with /", subcommand.Text(arg))
		}
		prefix, err := o.guard.PrefixOf(arg)
		if err != nil {
			return err
		}
		config.Others = append(config.Others, prefix)
	}
	for _, key := range o.keys {
		if !strings.HasPrefix(key, "/") || strings.HasSuffix(key, "/") {
			return subcommand.Usagef("--key %s: it must begin with /, and not end with it; --prefix reads a prefix", subcommand.Text(key))
		}
	}
	config.Keys = o.keys
	return nil
}

func addTemplates(config *filesync.Config, flags []string) error {
	base := config.Dir
	for _, flag := range flags {
		source, dest, _ := strings.Cut(flag, ":")
		if source == "" || dest == "" {
			return subcommand.Usagef("--template %s: want SRC:DEST", subcommand.Text(flag))
		}
		t := filesync.Template{Folder: strings.HasSuffix(dest, "/")}
		if !filepath.IsAbs(dest) {
			dest = filepath.Join(base, dest)
		}
		if config.Dir == "" && t.Folder {
			config.Dir = dest
		} else if config.Dir == "" {
			config.Dir = filepath.Dir(dest)
		}
		var inside bool
		t.Name, inside = keyfile.NameBelow(config.Dir, dest)
		overlaps := slices.ContainsFunc(config.Templates, func(other filesync.Template) bool { return t.Contains(other.Name) || other.Contains(t.Name) })
		if overlaps || !inside && (!t.Folder || t.Name != ".") {
			return subcommand.Usagef("--template %s: DEST must be a distinct file or directory inside %s", subcommand.Text(flag), subcommand.Text(config.Dir))
		}
		data, err := input.ReadTextFile(source)
		if err != nil {
			return err
		}
		if t.Template, err = render.Parse(source, string(data), render.Scope{Base: config.Prefix, Prefixes: config.Prefixes(), Keys: config.Keys}); err != nil {
			return err
		}
		config.Templates = append(config.Templates, t)
	}
	return nil
}

func (o *syncOptions) runDir(ctx context.Context, s *subcommand.Session, config filesync.Config, debounce filesync.Debounce) error {
	reporter, err := startReporter(ctx, s, o.report, config.Prefixes(), config.Keys)
	if err != nil {
		return err
	}
	defer reporter.close(ctx)
	syncer, err := filesync.Open(config)
	if err != nil {
		return err
	}
	defer syncer.Close()
	if err := syncer.Recover(ctx); err != nil {
		s.Logf("%v", err) // the first update tries again
	}
	if o.once {
		c, err := s.Connect(ctx)
		if err != nil {
			return err
		}
		keys, err := keyset.Read(ctx, c, config.Prefixes(), config.Keys...)
		if err != nil {
			return err
		}
		return syncer.Update(ctx, keys)
	}
	return untilInterrupted(ctx, s, func(ctx context.Context, c *client.Client) error {
		reporter.use(c)
		view, err := keyset.Follow(ctx, c, config.Prefixes(), s.Logf, config.Keys...)
		if err != nil {
			return err
		}
		defer view.Close()
		return filesync.Schedule{Debounce: debounce, Logf: s.Logf}.Follow(ctx, view, func(ctx context.Context, keys keyset.Set) error {
			reporter.applying(keys)
			err := syncer.Update(ctx, keys)
			switch failed, isHook := errors.AsType[*hook.Error](err); {
			case ctx.Err() != nil: // the interruption has ended the check
			case err == nil:
				reporter.applied(keys)
			case isHook:
				reporter.failed(keys, failed.Name, failed.ExitCode)
			default:
				reporter.failed(keys, "updating the files", 0)
			}
			return err
		})
	})
}

// untilInterrupted calls follow, and calls it again with a new connection after each temporary error.
func untilInterrupted(ctx context.Context, s *subcommand.Session, follow func(context.Context, *client.Client) error) error {
	err := s.WhileUnavailable(ctx, func() error {
		if s.Client != nil {
			s.Client.Close()
		}
		c, err := s.Connect(ctx, client.OnWatchSilence(subcommand.SilentAfter, s.LogWatchSilence))
		if err != nil {
			return err
		}
		return follow(ctx, c)
	})
	if ctx.Err() == nil {
		return err
	}
	return nil
}
