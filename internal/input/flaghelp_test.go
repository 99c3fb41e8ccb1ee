package input

import (
	"testing"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestFormat(t *testing.T) {
	fs := pflag.NewFlagSet("", pflag.ContinueOnError)
	fs.SortFlags = false
	fs.BoolP("quiet", "q", false, "print nothing")
	fs.Bool("color", true, "use colors")
	fs.Int("limit", 3, "at most `N` keys")
	const want = "" +
		"  -q, --quiet     print nothing\n" +
		"      --color     use colors (default true)\n" +
		"      --limit N   at most N keys (default 3)\n"
	must.OK(t, fs.Parse([]string{"-q", "--color=false"}))
	if got := FormatFlags(fs); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestWrap(t *testing.T) {
	const text = `One two three four five six
seven.

Flags:
  -a  one two three four five
      six
  --a-long-name  one two
  an example that is too long
`
	const want = `One two three four
five six seven.

Flags:
  -a  one two three
      four five six
  --a-long-name
          one two
  an example that is too long
`
	if got := WrapHelp(text, 20); got != want {
		t.Errorf("got:\n%s", got)
	}
}
