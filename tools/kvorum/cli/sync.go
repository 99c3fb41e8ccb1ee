package cli

import (
	"context"
	"path/filepath"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/textfile"
	"github.com/kvorum/kvorum/tools/kvorum/internal/filesync"
	"github.com/kvorum/kvorum/tools/kvorum/internal/hook"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keydir"
	"github.com/kvorum/kvorum/tools/kvorum/internal/render"
)

func syncCommand() *command {
	config := filesync.Config{Check: hook.Command{Name: "--check"}, Reload: hook.Command{Name: "--reload"}}
	fs := flagSet()
	templates := fs.StringArray("template", nil, "`SRC:DEST`: render the Go template SRC to the file DEST in DIR; repeatable")
	once := fs.Bool("once", false, "update the files once and exit")
	fs.StringVar(&config.Check.Line, "check", "", "shell `COMMAND` that must accept the new files, which are in $KVORUM_DIR, before they are installed")
	fs.StringVar(&config.Reload.Line, "reload", "", "shell `COMMAND` to run after files have changed")
	timeout := fs.Duration("hook-timeout", time.Minute, "timeout of --check and --reload")
	mode := fs.String("mode", "", "octal `MODE` of the files; by default that of the replaced file, or 0644 less the umask")
	owner := fs.String("owner", "", "`USER[:GROUP]` of the files; by default that of the replaced file")
	fs.BoolVar(&config.AllowEmpty, "allow-empty", false, "accept a prefix without keys, and a template that renders nothing")
	return &command{
		name: "sync", args: "PREFIX DIR", summary: "keep files in sync with a prefix", least: 1, most: 2, flags: fs,
		example: "kvorum sync /app/ /etc/app",
		details: "Writes a file for each key or, with --template, only the templates. The files reflect one revision and are replaced\n" +
			"atomically. --reload runs once for a transaction, and not if the files are unchanged. If the check fails, a required key is\n" +
			"missing or the cluster is unreachable, the files stay as they are. Only files that sync wrote are ever deleted.\n\n" +
			"Templates have the functions get KEY, lookup KEY, list PREFIX, json TEXT, toJSON VALUE, default FALLBACK VALUE and trim TEXT.\n" +
			"Without DIR, each DEST is a path, and DIR is the directory of the first.",
		run: func(ctx context.Context, s *session, args []string) (err error) {
			config.Check.Timeout, config.Reload.Timeout, config.Logf = *timeout, *timeout, s.logf
			if *timeout <= 0 {
				return usagef("--hook-timeout %s: want more than 0", *timeout)
			}
			if config.Prefix, err = prefixOf(args[0]); err != nil {
				return err
			}
			if config.Attributes, err = keydir.ParseAttributes(*mode, *owner); err != nil {
				return usagef("%v", err)
			}
			if len(args) == 2 {
				config.Dir = args[1]
			}
			if err := addTemplates(&config, *templates); err != nil {
				return err
			}
			if config.Dir == "" {
				return usagef("DIR is missing: usage: kvorum sync PREFIX DIR")
			}
			return syncFiles(ctx, s, config, *once)
		},
	}
}

func addTemplates(config *filesync.Config, flags []string) error {
	base, names := config.Dir, map[string]bool{}
	for _, flag := range flags {
		source, dest, _ := strings.Cut(flag, ":")
		if source == "" || dest == "" {
			return usagef("--template %s: want SRC:DEST", text(flag))
		}
		if !filepath.IsAbs(dest) {
			dest = filepath.Join(base, dest)
		}
		if config.Dir == "" {
			config.Dir = filepath.Dir(dest)
		}
		name, ok := keydir.Below(config.Dir, dest)
		if !ok || names[name] {
			return usagef("--template %s: DEST must be a distinct file inside %s", text(flag), text(config.Dir))
		}
		data, err := textfile.Read(source)
		if err != nil {
			return err
		}
		t, err := render.Parse(source, string(data), config.Prefix)
		if err != nil {
			return err
		}
		names[name], config.Templates = true, append(config.Templates, filesync.Template{Template: t, Name: name})
	}
	return nil
}

func syncFiles(ctx context.Context, s *session, config filesync.Config, once bool) error {
	syncer, err := filesync.Open(config)
	if err != nil {
		return err
	}
	defer syncer.Close()
	if err := syncer.Recover(ctx); err != nil {
		s.logf("%v", err) // the first update tries again
	}
	if once {
		snapshot, err := s.readPrefix(ctx, config.Prefix)
		if err != nil {
			return err
		}
		return syncer.Update(ctx, snapshot)
	}
	err = s.whileUnavailable(ctx, func() error {
		view, err := s.viewPrefix(ctx, config.Prefix)
		if err != nil {
			return err
		}
		defer view.Close()
		return syncer.Follow(ctx, view)
	})
	if ctx.Err() != nil {
		return nil
	}
	return err
}
