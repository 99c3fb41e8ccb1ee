package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
	"github.com/kvorum/kvorum/tools/kvorum/internal/term"
)

// maxHelpWidth keeps paragraphs readable on a wide terminal.
const maxHelpWidth = 140

func helpWidth(s *subcommand.Session) int {
	return min(cmp.Or(s.Width, term.Width(s.Out), input.HelpWidth), maxHelpWidth)
}

// help prints the commands by group, each with a summary, and with an example if the terminal is wide enough.
func help(s *subcommand.Session, groups []subcommand.Group) {
	var rows, withExamples [][]string
	for _, c := range subcommand.All(groups) {
		example, _, _ := strings.Cut(c.Example, "\n")
		row := []string{"  " + strings.TrimSuffix(c.Name+", "+c.Alias, ", "), c.Summary, example}
		rows, withExamples = append(rows, row[:2]), append(withExamples, row)
	}
	lines := term.Align(withExamples, 0)
	if slices.ContainsFunc(lines, func(l string) bool { return term.TextWidth(l) > term.Width(s.Out) }) {
		lines = term.Align(rows, 0)
	}
	fmt.Fprint(s.Out, "Kvorum is a distributed key-value store for coordination data, on NATS.\n\nusage: kvorum COMMAND [flags] [arguments]\n")
	for _, g := range groups {
		fmt.Fprintf(s.Out, "\n%s:\n%s\n", g.Title, strings.Join(lines[:len(g.Commands)], "\n"))
		lines = lines[len(g.Commands):]
	}
	fmt.Fprint(s.Out, input.WrapHelp(fmt.Sprintf("\nGlobal flags:\n%s\n%s\nExit codes: %s\n\nRun kvorum COMMAND --help for details.",
		input.FormatFlags(s.HelpFlags("")), subcommand.EnvironmentHelp, ExitCodes), helpWidth(s)))
}

// commandHelp prints the help of one command.
func commandHelp(s *subcommand.Session, c *subcommand.Command) {
	text := fmt.Sprintf("%s.\n\nusage: kvorum %s\n", strings.ToUpper(c.Summary[:1])+c.Summary[1:], strings.TrimSpace(c.Name+" [flags] "+c.Args))
	if d := description(c); d != "" {
		text += "\n" + d + "\n"
	}
	if c.Flags != nil {
		text += "\nFlags:\n" + input.FormatFlags(c.Flags)
	}
	fmt.Fprint(s.Out, input.WrapHelp(text+"\n"+globalFlagNames(s), helpWidth(s)))
}

// globalFlagNames returns the last line of each command's help, which lists only the names of the global flags. Their
// descriptions would push the command's own flags off the screen.
func globalFlagNames(s *subcommand.Session) string {
	var names []string
	s.GlobalFlags("").VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, "--"+f.Name)
		}
	})
	return "Global flags: " + strings.Join(names, " ") + "; see kvorum --help.\n"
}

// description returns the details of a command, followed by its examples.
func description(c *subcommand.Command) string {
	if c.Example == "" {
		return c.Details
	}
	return strings.TrimLeft(c.Details+"\n\nExamples:\n  "+strings.ReplaceAll(c.Example, "\n", "\n  "), "\n")
}

// ExitCodes describes the exit codes.
const ExitCodes = "0 success; 1 failure, with the reason on stderr; 2 invalid command line;\n" +
	"3 the key, lease or user does not exist, or a condition failed."
