package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/input/flagvalue"
	"github.com/kvorum/kvorum/tools/kvorum/cli/internal/term"
)

// TestExamples checks that each command has an example, and that all examples parse.
func TestExamples(t *testing.T) {
	for _, c := range commands() {
		if !strings.HasPrefix(c.example, "kvorum "+c.name) {
			t.Errorf("%s has no example", c.name)
			continue
		}
		for line := range strings.Lines(strings.ReplaceAll(c.example, "\\\n", "")) {
			words := slices.DeleteFunc(strings.Fields(line), func(w string) bool { return w[0] == '<' || w[0] == '>' })
			shown := commandNamed(words[1]) // with unset flags
			fs := new(session).globalFlags("")
			fs.AddFlagSet(shown.flags)
			err := flagvalue.Parse(fs, numbersLast(fs, words[2:]))
			if err != nil || fs.NArg() < shown.least || fs.NArg() > shown.most {
				t.Errorf("%s: %d arguments, %v", line, fs.NArg(), err)
			}
		}
	}
}

func TestHelpFits80Columns(t *testing.T) {
	for _, name := range commandNames() {
		var out strings.Builder
		args := []string{name, "--help"}
		if name == "help" {
			args = args[:1]
		}
		Main(t.Context(), args, Streams{Out: &out, Err: &out})
		if !strings.Contains(out.String(), "usage: ") {
			t.Errorf("%s has no help: %s", name, out.String())
		}
		for line := range strings.SplitSeq(out.String(), "\n") {
			if term.TextWidth(line) > 80 {
				t.Errorf("%s: %s", name, line)
			}
		}
	}
}
