package keycmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/kvorum/kvorum/internal/admin/changeset"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/envvar"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyfile"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// DumpCommand returns kvorum dump.
func DumpCommand() *subcommand.Command {
	var rules envvar.Rules
	fs := subcommand.FlagSet()
	format := fs.String("format", "", "json, yaml or env, for stdout; json by default")
	typed := fs.Bool("typed", false, "in JSON and YAML, write numbers, booleans and lists as such instead of as strings")
	escape := fs.Bool("escape-slashes", false, "in JSON and YAML, write %2F in a name as a slash, to reverse apply --escape-slashes")
	mode := fs.String("mode", "", "octal `MODE` of the files in DIR; by default that of the replaced file, or 0600")
	subcommand.VariableFlags(fs, &rules)
	ephemeral := subcommand.NewEphemeralFilter(fs)
	skip := subcommand.SkipEphemeralFlag(fs)
	return &subcommand.Command{
		Name: "dump", Args: "PREFIX [DIR]", Summary: "export keys as files, JSON, YAML or .env", Least: 1, Most: 2, Flags: fs,
		Example: "kvorum dump --format yaml --typed /app/",
		Details: "All keys are read at one revision, and kvorum apply reads the result back unchanged. In DIR, files are replaced atomically\n" +
			"and none is deleted. Exit code 3 if there are no keys.\n\n" +
			"Keys with a lease, such as locks, are skipped, and in .env, those for protected variables such as PATH. A key with a\n" +
			"TTL, or one that had no lease before, makes the command fail, unless you add --skip-ephemeral or --include-ephemeral.",
		Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			prefix, err := subcommand.PrefixOf(args[0])
			f, toDir := cmp.Or(keyfile.Format(*format), keyfile.JSON), len(args) == 2
			attributes, badMode := keyfile.ParseFileAttributes(*mode, "")
			switch {
			case err != nil:
				return err
			case badMode != nil:
				return subcommand.Usagef("%v", badMode)
			case !f.Writable():
				return subcommand.Usagef("--format %s: want json, yaml or env", *format)
			case toDir && *format != "":
				return subcommand.Usagef("--format applies only to stdout: omit DIR")
			case !toDir && *mode != "":
				return subcommand.Usagef("--mode requires DIR")
			case *typed && (toDir || f == keyfile.Env):
				return subcommand.Usagef("--typed applies only to JSON and YAML")
			case *escape && (toDir || f == keyfile.Env):
				return subcommand.Usagef("--escape-slashes applies only to JSON and YAML")
			case f != keyfile.Env && (rules.KeepCase || rules.Allowed != nil):
				return subcommand.Usagef("--keep-case and --allow-variable require --format env")
			case *skip && ephemeral.Include:
				return subcommand.Usagef("--skip-ephemeral and --include-ephemeral are mutually exclusive")
			}
			entries, overrides, err := readEntries(ctx, s, prefix, ephemeral)
			if err != nil {
				return err
			}
			if len(overrides) > 0 && !*skip {
				return fmt.Errorf("nothing was written, because the dump would lack %s, with a TTL or a lease in place of a permanent value: add --include-ephemeral, or to leave out such keys, use %s",
					subcommand.NameKeys(overrides), subcommand.LineWithFlags(s, "dump", fs, args, "--skip-ephemeral"))
			}
			ephemeral.Report(s)
			if len(entries) == 0 {
				return api.Errorf(api.KindNotFound, "there are no keys below %q%s", prefix, subcommand.SelectionOf(prefix, true).Hint(ctx, subcommand.LocalKeys(s.Client)))
			}
			if f == keyfile.Env {
				entries, err = asVariables(s, rules, prefix, entries)
			}
			if err != nil {
				return err
			} else if toDir {
				return keyfile.WriteDir(args[1], prefix, entries, attributes)
			}
			out, err := keyfile.Encode(prefix, f, entries, keyfile.Style{Typed: *typed, EscapeSlashes: *escape})
			if err == nil {
				_, err = s.Out.Write(out)
			}
			return err
		},
	}
}

// dumpPageKeys bounds the keys of a page, which takes several times the memory of its entries while it is decoded.
const dumpPageKeys = 8192

// readEntries returns the keys under a prefix, and the names of those that it has left out although they may be settings.
func readEntries(ctx context.Context, s *subcommand.Session, prefix string, ephemeral *subcommand.EphemeralFilter) (entries []keyfile.Entry, overrides []string, err error) {
	c, err := s.Connect(ctx)
	if err != nil {
		return nil, nil, err
	}
	for kv, err := range c.List(ctx, client.Prefix(prefix), client.Limit(dumpPageKeys)) {
		if err != nil {
			return nil, nil, err
		}
		if !ephemeral.Skip(&kv) {
			entries = append(entries, keyfile.Entry{Key: kv.Key[len(prefix):], Value: kv.Value})
		} else if override, err := changeset.MayBeOverride(ctx, c, kv); err != nil {
			return nil, nil, err
		} else if override {
			overrides = append(overrides, kv.Key)
		}
	}
	return entries, overrides, nil
}

// asVariables renames entries to their variables, and leaves out the protected ones.
func asVariables(s *subcommand.Session, rules envvar.Rules, prefix string, entries []keyfile.Entry) ([]keyfile.Entry, error) {
	values := map[string][]byte{}
	for _, e := range entries {
		values[e.Key] = e.Value
	}
	keys := slices.Sorted(maps.Keys(values))
	names, skipped, err := rules.Names(prefix, keys)
	if len(skipped) > 0 {
		s.Logf("%s", envvar.SkipNotice(skipped))
	}
	var variables []keyfile.Entry
	for _, key := range keys {
		if name, ok := names[key]; ok {
			variables = append(variables, keyfile.Entry{Key: name, Value: values[key]})
		}
	}
	return variables, err
}
