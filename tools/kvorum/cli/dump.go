package cli

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/tools/kvorum/internal/envvar"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keydir"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyfile"
)

func dumpCommand() *command {
	var rules envvar.Rules
	fs := flagSet()
	format := fs.String("format", "", "json, yaml or env, for stdout; json by default")
	typed := fs.Bool("typed", false, "in JSON and YAML, write numbers, booleans and lists as such instead of as strings")
	mode := fs.String("mode", "", "octal `MODE` of the files in DIR; by default that of the replaced file, or 0644 less the umask")
	variableFlags(fs, &rules)
	ephemeral := newEphemeralFilter(fs)
	return &command{
		name: "dump", args: "PREFIX [DIR]", summary: "export keys as files, JSON, YAML or .env", least: 1, most: 2, flags: fs,
		example: "kvorum dump --format yaml --typed /app/",
		details: "All keys are read at one revision, and kvorum apply reads the result back unchanged. In DIR, files are replaced atomically\n" +
			"and none is deleted. Keys with a lease or TTL are skipped, and in .env, those for protected variables such as PATH. Exit\n" +
			"code 3 if there are no keys.",
		run: func(ctx context.Context, s *session, args []string) error {
			prefix, err := prefixOf(args[0])
			f, toDir := cmp.Or(keyfile.Format(*format), keyfile.JSON), len(args) == 2
			attributes, badMode := keydir.ParseAttributes(*mode, "")
			switch {
			case err != nil:
				return err
			case badMode != nil:
				return usagef("%v", badMode)
			case !f.Writable():
				return usagef("--format %s: want json, yaml or env", *format)
			case toDir && *format != "":
				return usagef("--format applies only to stdout: omit DIR")
			case !toDir && *mode != "":
				return usagef("--mode requires DIR")
			case *typed && (toDir || f == keyfile.Env):
				return usagef("--typed applies only to JSON and YAML")
			case f != keyfile.Env && (rules.KeepCase || rules.Allowed != nil):
				return usagef("--keep-case and --allow-variable require --format env")
			}
			entries, err := readEntries(ctx, s, prefix, ephemeral)
			if err == nil && f == keyfile.Env {
				entries, err = asVariables(s, rules, prefix, entries)
			}
			if err != nil {
				return err
			} else if toDir {
				return keydir.Write(args[1], prefix, entries, attributes)
			}
			out, err := keyfile.Encode(prefix, f, entries, *typed)
			if err == nil {
				_, err = s.Out.Write(out)
			}
			return err
		},
	}
}

// readEntries returns the keys of a prefix, which must have some.
func readEntries(ctx context.Context, s *session, prefix string, ephemeral *ephemeralFilter) (entries []keyfile.Entry, err error) {
	snapshot, err := s.readPrefix(ctx, prefix)
	if err != nil {
		return nil, err
	}
	for kv := range snapshot.List(prefix) {
		if !ephemeral.skip(&kv) {
			entries = append(entries, keyfile.Entry{Key: kv.Key[len(prefix):], Value: kv.Value})
		}
	}
	ephemeral.report(s)
	if len(entries) == 0 {
		return nil, api.Errorf(api.KindNotFound, "there are no keys below %q%s", prefix, selectionOf(prefix, true).hint(ctx, localKeys(s.client)))
	}
	return entries, nil
}

// asVariables renames entries to their variables, and leaves out the protected ones.
func asVariables(s *session, rules envvar.Rules, prefix string, entries []keyfile.Entry) ([]keyfile.Entry, error) {
	values := map[string][]byte{}
	for _, e := range entries {
		values[e.Key] = e.Value
	}
	keys := slices.Sorted(maps.Keys(values))
	names, skipped, err := rules.Names(prefix, keys)
	if len(skipped) > 0 {
		s.logf("%s", envvar.SkipNotice(skipped))
	}
	var variables []keyfile.Entry
	for _, key := range keys {
		if name, ok := names[key]; ok {
			variables = append(variables, keyfile.Entry{Key: name, Value: values[key]})
		}
	}
	return variables, err
}
