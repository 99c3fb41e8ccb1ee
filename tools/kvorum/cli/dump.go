package cli

import (
	"cmp"
	"context"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keydir"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyfile"
)

func dumpCommand() *command {
	fs := flagSet()
	format := fs.String("format", "", "json, yaml or env, for stdout; json by default")
	ephemeral := newEphemeralFilter(fs)
	return &command{
		name: "dump", args: "PREFIX [DIR]", summary: "export keys as files, JSON, YAML or .env", least: 1, most: 2, flags: fs,
		example: "kvorum dump --format yaml /app/",
		details: "All keys are read at one revision, and kvorum apply reads the result back unchanged. In DIR, files are replaced atomically\n" +
			"and none is deleted. Keys with a lease or TTL are skipped. Exit code 3 if there are no keys.",
		run: func(ctx context.Context, s *session, args []string) error {
			prefix, err := prefixOf(args[0])
			f := cmp.Or(keyfile.Format(*format), keyfile.JSON)
			switch {
			case err != nil:
				return err
			case !f.Valid():
				return usagef("--format %s: want json, yaml or env", *format)
			case len(args) == 2 && *format != "":
				return usagef("--format applies only to stdout: omit DIR")
			}
			snapshot, err := s.readPrefix(ctx, prefix)
			if err != nil {
				return err
			}
			var entries []keyfile.Entry
			for kv := range snapshot.List(prefix) {
				if !ephemeral.skip(&kv) {
					entries = append(entries, keyfile.Entry{Key: kv.Key[len(prefix):], Value: kv.Value})
				}
			}
			ephemeral.report(s)
			switch {
			case len(entries) == 0:
				return api.Errorf(api.KindNotFound, "there are no keys below %q", prefix)
			case len(args) == 2:
				return keydir.Write(args[1], prefix, entries)
			}
			out, err := keyfile.Encode(prefix, f, entries)
			if err == nil {
				_, err = s.Out.Write(out)
			}
			return err
		},
	}
}
