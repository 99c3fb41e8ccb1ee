package input

import (
	"os"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func flags() *pflag.FlagSet {
	fs := pflag.NewFlagSet("test", pflag.ContinueOnError)
	fs.Uint64("quota-bytes", 0, "")
	fs.Uint64("leader-priority", 0, "")
	fs.Int("limit", 0, "")
	fs.Duration("interval", 0, "")
	for _, name := range []string{"compaction-retention", "data-dir", "key-file", "config", "name"} {
		fs.String(name, "", "")
	}
	return fs
}

func TestParseFlags(t *testing.T) {
	t.Setenv("HOME", "/users/a")
	t.Chdir(t.TempDir())
	must.OK(t, os.MkdirAll("~/existing", 0o700))
	const refused = ""
	for arg, want := range map[string]string{
		"quota-bytes=8GiB":                 "8589934592",
		"quota-bytes=8Gi":                  "8589934592",
		"quota-bytes=8 gb":                 "8000000000",
		"quota-bytes=1.5KiB":               "1536",
		"quota-bytes=18446744073709551615": "18446744073709551615",
		"quota-bytes=0x10":                 "16",
		"quota-bytes=1,5GB":                refused,
		"quota-bytes=1.5":                  refused,
		"quota-bytes=-1GB":                 refused,
		"quota-bytes=99999999PiB":          refused,
		"leader-priority=010":              "10",
		"leader-priority=09":               "9",
		"leader-priority=0":                "0",
		"leader-priority=-1":               refused,
		"limit=010":                        "10",
		"limit=-010":                       "-10",
		"limit=0_10":                       "10",
		"limit=00":                         "0",
		"limit=100":                        "100",
		"quota-bytes=010":                  "10",
		"interval=30d":                     "720h0m0s",
		"interval=1d12h":                   "36h0m0s",
		"interval=0.5d":                    "12h0m0s",
		"interval=2 weeks":                 "336h0m0s",
		"interval=-1s":                     "-1s",
		"interval=90s":                     "1m30s",
		"interval=1d2":                     refused,
		"interval=999999999d":              refused,
		"compaction-retention=7d":          "168h",
		"compaction-retention=1000":        "1000",
		"data-dir=~/data":                  "/users/a/data",
		"data-dir=~/existing":              "~/existing",
		"key-file=~b/key":                  "~b/key",
		"config=~/a.conf":                  "/users/a/a.conf",
		"name=~/30d":                       "~/30d",
	} {
		fs := flags()
		name, _, _ := strings.Cut(arg, "=")
		err := ParseFlags(fs, []string{"--" + arg})
		if got := fs.Lookup(name).Value.String(); (err != nil) != (want == refused) || err == nil && (got != want || !fs.Changed(name)) {
			t.Errorf("--%s: %q, %v; want %q", arg, got, err, want)
		}
	}
}

// Settings from the command line are normalized twice.
func FuzzNormalizeIsIdempotent(f *testing.F) {
	for _, value := range []string{"8GiB", "1d12h", "~/a"} {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value string) {
		flags().VisitAll(func(flag *pflag.Flag) {
			once, err := NormalizeFlag(flag, value)
			if twice, again := NormalizeFlag(flag, once); err == nil && (again != nil || twice != once) {
				t.Errorf("--%s %q: %q, then %q, %v", flag.Name, value, once, twice, again)
			}
		})
	})
}

func TestMissingValues(t *testing.T) {
	for _, c := range []struct {
		args []string
		err  string
	}{
		{[]string{"--name", ""}, "--name is empty"},
		{[]string{"--name="}, "--name is empty"},
		{[]string{"--name=a", "--name="}, "--name is empty"},
		{[]string{"--routes", ""}, "--routes is empty"},
		{[]string{"-o", ""}, "--output is empty"},
		{[]string{"--name", "--dry-run"}, "write --name=--dry-run"},
		{[]string{"--name", "--config=secret"}, "before --config:"},
		{[]string{"--name", "-o", "json"}, "before -o:"},
		{[]string{"--name", "--help"}, "before --help:"},
		{[]string{"--name", "--", "a"}, "before --:"},
		{[]string{"--note", "--dry-run"}, "before --dry-run:"},
		{[]string{"--note", "--dryrun"}, "before --dryrun:"},
		{[]string{"--note", "-h"}, "before -h:"},
		{[]string{"--note", "--force was needed"}, ""},
		{[]string{"--check", ""}, "--check is empty"},
		{[]string{"--check="}, ""},
		{[]string{"--note", "", "--note="}, ""},
		{[]string{"--name=--dry-run", "--note=--"}, ""},
		{[]string{"--name", "-", "--note", "--- draft ---", "--limit", "-1"}, ""},
		{[]string{"--dry-run", "", "--", "--name", ""}, ""},
	} {
		fs := flags()
		fs.Bool("dry-run", false, "")
		fs.StringP("output", "o", "", "")
		fs.StringSlice("routes", nil, "")
		fs.String("note", "", "a text; empty: none")
		fs.String("check", "", "")
		AllowJoinedEmpty(fs, "check")
		if err := ParseFlags(fs, c.args); (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%q: %v; want %q", c.args, err, c.err)
		}
	}
}
