package keycmd

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/kvorum/kvorum/internal/admin/changeset"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyfile"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyset"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// ApplyCommand returns kvorum apply.
func ApplyCommand() *subcommand.Command {
	fs := subcommand.FlagSet()
	dry := fs.Bool("dry-run", false, "print what would change, and check permissions, request limits and quotas")
	diff := fs.Bool("diff", false, "only print what would change; unlike --dry-run, it needs no write permission")
	exitCode := fs.Bool("exit-code", false, "with --diff or --dry-run, exit with 3 if something would change")
	prune := fs.Bool("prune", false, "delete the keys below PREFIX that are not in SOURCE")
	missing := fs.Bool("missing", false, "only create keys: those that exist keep their values")
	parts := fs.Bool("parts", false, "write several revisions if the changes do not fit in one transaction")
	format := fs.String("format", "", "json, yaml, toml, ini, properties or env, if the file name of SOURCE does not indicate the format")
	document := fs.Int("document", 0, "read the `N`th document of a YAML or properties file, from 1")
	escape := fs.Bool("escape-slashes", false, "store a slash in a name as %2F, instead of separating path segments with it")
	ephemeral := subcommand.NewEphemeralFilter(fs)
	guard := subcommand.NewPrefixGuard("apply", fs)
	ifPlan := fs.String("if-plan", "", "write only if the changes are still those for which --diff printed this `DIGEST`, or none are left; otherwise exit with 3")
	return &subcommand.Command{
		Name: "apply", Args: "SOURCE PREFIX", Summary: "load keys from a file or directory", Least: 2, Most: 2, Flags: fs,
		Example: "kvorum apply config.yaml /app/\n" +
			"kvorum apply --diff --prune --exit-code config.yaml /app/",
		Details: "Prints the differences and writes only those, in one transaction. If another client changes one of those keys meanwhile, or with\n" +
			"--prune adds or changes any key below PREFIX, nothing is written: exit code 3. With --missing, keys that another\n" +
			"client creates meanwhile are left out, so several runs can start at once. With --parts, earlier parts stay written.\n\n" +
			"Keys with a lease or TTL are not pruned. If SOURCE has such a key, it counts as a difference, and nothing is written: exit\n" +
			"code 3. --include-ephemeral prunes and overwrites them, and an overwritten key loses its lease or TTL.\n\n" +
			"With --prune, PREFIX must contain a name and no wildcard, unless you add --any-prefix.\n\n" +
			"The files of a directory or a mounted ConfigMap are stored byte for byte, without .git. In JSON, YAML and TOML, nested maps\n" +
			"become path segments, as sections do in INI; a list is stored as JSON, and null means that there is no such key. JSON may have comments and trailing\n" +
			"commas. The output of consul kv export is recognised. SOURCE - is stdin.",
		Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			prefix, err := subcommand.PrefixOf(args[1])
			if err == nil && *prune && !*diff {
				err = guard.Check(s, []string{args[0], prefix}, 1)
			}
			if err != nil {
				return err
			}
			if *missing && (*prune || ephemeral.Include) {
				return subcommand.Usagef("--missing only creates keys, so it cannot be used with --prune or --include-ephemeral")
			}
			if *exitCode && !*diff && !*dry {
				return subcommand.Usagef("--exit-code needs --diff or --dry-run")
			}
			if _, err := hex.DecodeString(*ifPlan); fs.Changed("if-plan") && (err != nil || len(*ifPlan) != changeset.DigestLength) {
				return subcommand.Usagef("--if-plan %s: want the %d hex digits that --diff prints", subcommand.Text(*ifPlan), changeset.DigestLength)
			}
			if fs.Changed("document") && *document < 1 {
				return subcommand.Usagef("--document %d: want 1 or more", *document)
			}
			entries, f, err := readSource(ctx, s, args[0], keyfile.File{Format: keyfile.Format(*format), Document: *document, EscapeSlashes: *escape})
			if err != nil {
				return err
			}
			if *prune && len(entries) == 0 {
				return api.Errorf(api.KindBadRequest, "%s has no keys, so --prune would delete everything below %s: use kvorum del --prefix for that", subcommand.Text(args[0]), subcommand.Text(prefix))
			}
			current, err := readCurrent(ctx, s, prefix, entries, *prune || f == keyfile.Env)
			if err == nil && f == keyfile.Env {
				err = matchVariables(prefix, current, entries)
			}
			if err != nil {
				return err
			}
			plan, err := newApplyPlan(prefix, current, entries, changeset.Options{Prune: *prune, Missing: *missing, IncludeEphemeral: ephemeral.Include})
			if err != nil {
				return err
			}
			if *prune && f == keyfile.Env {
				for _, key := range keepOmittedVariables(plan) {
					s.Logf("%s is not pruned, because dump omits its variable: use kvorum del", subcommand.KeyText(key))
				}
			}
			ephemeral.Skipped = plan.Skipped
			ephemeral.Report(s)
			warnOfNotFiles(s, prefix, keysWithoutFiles(plan, current))
			plan.DryRun = *dry || *diff
			if err := previewPlan(s, plan, *ifPlan); err != nil {
				return err
			}
			switch overridden := ephemeralKeys(plan); {
			case len(entries) == 0:
				s.Logf("no changes: %s has no keys", subcommand.Text(args[0]))
			case len(plan.Changes) == 0:
				s.Logf("no changes")
			case len(overridden) == 0 || ephemeral.Include:
			case *diff:
				s.Logf("the store has %s with a lease or TTL, which only --include-ephemeral overwrites", subcommand.NameKeys(overridden))
			default:
				return api.Errorf(api.KindCompareFailed, "nothing was written, because the store has %s with a lease or TTL: if no running program owns such keys, use %s",
					subcommand.NameKeys(overridden), subcommand.LineWithFlags(s, "apply", fs, args, "--include-ephemeral"))
			}
			if *diff {
				return differenceError(*exitCode, len(plan.Changes) > 0)
			}
			done := 0
			committed := func(revision int64, changes []changeset.Change) error {
				done += len(changes)
				defer s.Logf("revision %d: %d changed", revision, len(changes))
				return printWritten(s, changes...)
			}
			err = plan.Commit(ctx, s.Client, *parts, committed)
			if *missing && *ifPlan == "" && errors.Is(err, client.ErrCompareFailed) {
				err = createRemaining(ctx, s, plan, *parts, committed)
			}
			if err != nil && done > 0 {
				return fmt.Errorf("after %d of %d changes: %w", done, len(plan.Changes), err)
			} else if *dry && errors.Is(err, client.ErrPermissionDenied) {
				return fmt.Errorf("%w; --diff prints the changes without this check", err)
			}
			return cmp.Or(err, differenceError(*exitCode, len(plan.Changes) > 0))
		},
	}
}

// readCurrent reads the keys that the entries concern, or with whole all keys of the prefix.
func readCurrent(ctx context.Context, s *subcommand.Session, prefix string, entries []keyfile.Entry, whole bool) (keyset.Set, error) {
	c, err := s.Connect(ctx)
	if err != nil {
		return nil, err
	}
	if whole {
		return keyset.Read(ctx, c, []string{prefix})
	}
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Key
	}
	return readExisting(ctx, c, prefix, names)
}

// previewPlan prints the changes and the digest of a dry run. It fails if reviewed, the value of --if-plan, is another digest,
// unless nothing is left to change, as when a job is run again.
func previewPlan(s *subcommand.Session, plan *changeset.Plan, reviewed string) (err error) {
	stale := reviewed != "" && len(plan.Changes) > 0 && !strings.EqualFold(reviewed, plan.Digest())
	switch {
	case plan.DryRun:
		err = printChanges(s, plan.Changes...)
		s.Logf("plan %s", plan.Digest())
	case stale:
		err = printWritten(s, plan.Changes...)
	}
	if err == nil && stale {
		err = api.Errorf(api.KindCompareFailed, "nothing was written, because the changes differ from plan %s: review them again with --diff", reviewed)
	}
	return err
}

// maxNotFiles bounds the keys that warnOfNotFiles names.
const maxNotFiles = 3

func warnOfNotFiles(s *subcommand.Session, prefix string, problems []error) {
	for _, err := range problems[:min(len(problems), maxNotFiles)] {
		text := strings.TrimPrefix(err.Error(), string(api.KindBadKey)+": ")
		s.Logf("warning: kvorum sync will write no file of %s, because the %s", subcommand.KeyText(prefix), text)
	}
	if more := len(problems) - maxNotFiles; more > 0 {
		s.Logf("warning: %d more keys cannot be files", more)
	}
}

// readSource reads a directory, a file or stdin, with the options in file. It returns the format, "" for a directory.
func readSource(ctx context.Context, s *subcommand.Session, source string, file keyfile.File) ([]keyfile.Entry, keyfile.Format, error) {
	info, err := os.Stat(source)
	switch {
	case source != "-" && err != nil:
		return nil, "", err
	case source != "-" && info.IsDir() && (file.Format != "" || file.Document != 0 || file.EscapeSlashes):
		return nil, "", subcommand.Usagef("--escape-slashes, --format and --document apply only to files, and %s is a directory", subcommand.Text(source))
	case source != "-" && info.IsDir():
		entries, err := keyfile.ReadDir(source)
		return entries, "", err
	}
	format := cmp.Or(file.Format, keyfile.FormatOf(source))
	if !format.Readable() {
		return nil, "", subcommand.Usagef("the format of %s is unknown: use --format json, yaml, toml, ini, properties or env", subcommand.Text(source))
	}
	if file.Document != 0 && format != keyfile.YAML && format != keyfile.Properties {
		return nil, "", subcommand.Usagef("--document applies only to YAML and properties")
	}
	var data []byte
	if source == "-" {
		source = "stdin"
		data, err = s.Argument(ctx, "-", keyfile.MaxBytes)
	} else {
		data, err = readAtMost(source, keyfile.MaxBytes)
	}
	if err != nil {
		return nil, "", fmt.Errorf("%s: %w", subcommand.Text(source), err)
	}
	file.Name, file.Format, file.Data = subcommand.Text(source), format, data
	entries, notices, err := keyfile.Parse(file)
	for _, notice := range notices {
		s.Logf("%s", notice)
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
