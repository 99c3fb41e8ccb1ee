package cli

import (
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

// splitCommandLine agrees with pflag on every line that pflag accepts, apart from combined short flags.
func FuzzSplit(f *testing.F) {
	for _, seed := range []string{"a --text b c", "--text= a -- --on b", "-t -- a", "--text --on a", "a - --on=false", "-t=x", "--text"} {
		f.Add(seed)
	}
	combined := regexp.MustCompile(`(^| )-[^- ][^ =]`)
	f.Fuzz(func(t *testing.T, line string) {
		fs := pflag.NewFlagSet("", pflag.ContinueOnError)
		fs.SetOutput(io.Discard)
		fs.StringP("text", "t", "", "")
		fs.Bool("on", false, "")
		words := strings.Split(line, " ")
		got := splitCommandLine(fs, words)
		if fs.Parse(words) == nil && !combined.MatchString(line) && (!slices.Equal(got.Args, fs.Args()) || got.Dash != fs.ArgsLenAtDash()) {
			t.Errorf("%q: %+v, but pflag has %q with the dash at %d", line, got, fs.Args(), fs.ArgsLenAtDash())
		}
	})
}
