package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
	"github.com/kvorum/kvorum/tools/kvorum/internal/term"
)

// TestExamples checks that each command has an example, and that all examples parse.
func TestExamples(t *testing.T) {
	for _, c := range commands() {
		if !strings.HasPrefix(c.Example, "kvorum "+c.Name) {
			t.Errorf("%s has no example", c.Name)
			continue
		}
		for line := range strings.Lines(strings.ReplaceAll(c.Example, "\\\n", "")) {
			words := slices.DeleteFunc(strings.Fields(line), func(w string) bool { return w[0] == '<' || w[0] == '>' })
			shown := commandNamed(words[1]) // with unset flags
			fs := new(subcommand.Session).GlobalFlags("")
			fs.AddFlagSet(shown.Flags)
			err := input.ParseFlags(fs, subcommand.NumbersLast(fs, words[2:]))
			if err != nil || fs.NArg() < shown.Least || fs.NArg() > shown.Most {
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

func TestTransferCommandsExist(t *testing.T) {
	for _, name := range subcommand.TransferCommands {
		if commandNamed(name) == nil {
			t.Errorf("there is no command %s", name)
		}
	}
}

func TestCommandHelpNamesTheGlobalFlagsInThreeLines(t *testing.T) {
	var out strings.Builder
	Main(t.Context(), []string{"put", "--help"}, Streams{Out: &out, Err: &out})
	_, global, _ := strings.Cut(out.String(), "Global flags: --server ")
	must.Equal(t, strings.Count(global, "\n"), 3)
	must.Equal(t, strings.HasSuffix(global, "; see kvorum --help.\n"), true)
}
