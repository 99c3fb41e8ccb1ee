package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/kvorum/kvorum/internal/programs/changeset"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/apply"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keydir"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyfile"
)

func applyCommand() *command {
	fs := flagSet()
	dry := fs.Bool("dry-run", false, "print what would change, and check permissions, request limits and quotas")
	diff := fs.Bool("diff", false, "only print what would change; unlike --dry-run, it needs no write permission")
	prune := fs.Bool("prune", false, "delete the keys below PREFIX that are not in SOURCE")
	parts := fs.Bool("parts", false, "write several revisions if the changes do not fit in one transaction")
	format := fs.String("format", "", "json, yaml, toml, properties or env, if the file name of SOURCE does not indicate the format")
	document := fs.Int("document", 0, "read the `N`th document of a YAML file, from 1")
	ephemeral := newEphemeralFilter(fs)
	return &command{
		name: "apply", args: "SOURCE PREFIX", summary: "load keys from a file or directory", least: 2, most: 2, flags: fs,
		example: "kvorum apply config.yaml /app/",
		details: "Prints the differences and writes only those, in one transaction. If another client changes one of those keys meanwhile, or with\n" +
			"--prune adds or changes any key below PREFIX, nothing is written: exit code 3. Keys with a lease or TTL are neither\n" +
			"overwritten nor pruned; with --include-ephemeral, an overwritten key loses its lease or TTL.\n\n" +
			"The files of a directory or a mounted ConfigMap are stored byte for byte, without .git. In JSON, YAML and TOML, nested maps\n" +
			"become path segments, a list is stored as JSON, and null means that there is no such key. JSON may have comments and trailing\n" +
			"commas. The output of consul kv export is recognised. SOURCE - is stdin.",
		run: func(ctx context.Context, s *session, args []string) error {
			prefix, err := prefixOf(args[1])
			if err != nil {
				return err
			}
			if fs.Changed("document") && *document < 1 {
				return usagef("--document %d: want 1 or more", *document)
			}
			entries, f, err := readSource(ctx, s, args[0], keyfile.Format(*format), *document)
			if err != nil {
				return err
			}
			if *prune && len(entries) == 0 {
				return api.Errorf(api.KindBadRequest, "%s has no keys, so --prune would delete everything below %s: use kvorum del --prefix for that", text(args[0]), text(prefix))
			}
			current, err := s.readPrefix(ctx, prefix)
			if err == nil && f == keyfile.Env {
				err = apply.MatchVariables(prefix, current, entries)
			}
			if err != nil {
				return err
			}
			if *prune && f == keyfile.Env {
				for _, e := range apply.OmittedVariables(prefix, current, entries) {
					s.logf("%s is not pruned, because dump omits its variable: use kvorum del", keyText(prefix+e.Key))
					entries = append(entries, e)
				}
			}
			plan, err := apply.NewPlan(prefix, current, entries, changeset.Options{Prune: *prune, IncludeEphemeral: ephemeral.include})
			if err != nil {
				return err
			}
			ephemeral.skipped = plan.Skipped
			ephemeral.report(s)
			switch {
			case len(entries) == 0:
				s.logf("no changes: %s has no keys", text(args[0]))
			case len(plan.Changes) == 0:
				s.logf("no changes")
			case *dry || *diff:
				plan.DryRun = true
				if err := s.printChanges(plan.Changes...); err != nil || *diff {
					return err
				}
			}
			done := 0
			err = plan.Commit(ctx, s.client, *parts, func(revision int64, changes []changeset.Change) error {
				done += len(changes)
				defer s.logf("revision %d: %d changed", revision, len(changes))
				return s.printChanges(changes...)
			})
			if err != nil && done > 0 {
				return fmt.Errorf("after %d of %d changes: %w", done, len(plan.Changes), err)
			} else if *dry && errors.Is(err, client.ErrPermissionDenied) {
				return fmt.Errorf("%w; --diff prints the changes without this check", err)
			}
			return err
		},
	}
}

// readSource reads a directory, a file or stdin. It returns the format, "" for a directory.
func readSource(ctx context.Context, s *session, source string, format keyfile.Format, document int) ([]keyfile.Entry, keyfile.Format, error) {
	info, err := os.Stat(source)
	switch {
	case source != "-" && err != nil:
		return nil, "", err
	case source != "-" && info.IsDir() && (format != "" || document != 0):
		return nil, "", usagef("--format and --document apply only to files, and %s is a directory", text(source))
	case source != "-" && info.IsDir():
		entries, err := keydir.Read(source)
		return entries, "", err
	}
	format = cmp.Or(format, keyfile.FormatOf(source))
	if !format.Readable() {
		return nil, "", usagef("the format of %s is unknown: use --format json, yaml, toml, properties or env", text(source))
	}
	if document != 0 && format != keyfile.YAML {
		return nil, "", usagef("--document applies only to YAML")
	}
	var data []byte
	if source == "-" {
		source = "stdin"
		data, err = s.argument(ctx, "-", keyfile.MaxBytes)
	} else {
		data, err = readAtMost(source, keyfile.MaxBytes)
	}
	if err != nil {
		return nil, "", fmt.Errorf("%s: %w", text(source), err)
	}
	entries, notices, err := keyfile.Parse(keyfile.File{Name: text(source), Format: format, Data: data, Document: document})
	for _, notice := range notices {
		s.logf("%s", notice)
	}
	return entries, format, err
}

func readAtMost(path string, limit int) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, int64(limit)+1))
	if len(data) > limit {
		return nil, api.Errorf(api.KindTooLarge, "the file is larger than %d bytes", limit)
	}
	return data, err
}
