package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/internal/input/flaghelp"
	"github.com/kvorum/kvorum/tools/kvorum/cli/internal/term"
)

// maxHelpWidth keeps paragraphs readable on a wide terminal.
const maxHelpWidth = 140

func helpWidth(s *session) int {
	return min(cmp.Or(s.width, term.Width(s.Out), flaghelp.Width), maxHelpWidth)
}

// help prints the commands by group, each with a summary, and with an example if the terminal is wide enough.
func help(s *session, groups []group) {
	var rows, withExamples [][]string
	for _, c := range commandsOf(groups) {
		example, _, _ := strings.Cut(c.example, "\n")
		row := []string{"  " + strings.TrimSuffix(c.name+", "+c.alias, ", "), c.summary, example}
		rows, withExamples = append(rows, row[:2]), append(withExamples, row)
	}
	lines := term.Align(withExamples, 0)
	if slices.ContainsFunc(lines, func(l string) bool { return term.TextWidth(l) > term.Width(s.Out) }) {
		lines = term.Align(rows, 0)
	}
	fmt.Fprint(s.Out, "Kvorum is a distributed key-value store for coordination data, on NATS.\n\nusage: kvorum COMMAND [flags] [arguments]\n")
	for _, g := range groups {
		fmt.Fprintf(s.Out, "\n%s:\n%s\n", g.title, strings.Join(lines[:len(g.commands)], "\n"))
		lines = lines[len(g.commands):]
	}
	fmt.Fprint(s.Out, flaghelp.Wrap(fmt.Sprintf("\nGlobal flags:\n%s\n%s\nExit codes: %s\n\nRun kvorum COMMAND --help for details.",
		flaghelp.Format(s.globalFlags("")), environmentHelp, ExitCodes), helpWidth(s)))
}

// commandHelp prints the help of one command.
func commandHelp(s *session, c *command) {
	text := fmt.Sprintf("%s.\n\nusage: kvorum %s\n", strings.ToUpper(c.summary[:1])+c.summary[1:], strings.TrimSpace(c.name+" [flags] "+c.args))
	if d := c.description(); d != "" {
		text += "\n" + d + "\n"
	}
	if c.flags != nil {
		text += "\nFlags:\n" + flaghelp.Format(c.flags)
	}
	fmt.Fprint(s.Out, flaghelp.Wrap(text+"\nGlobal flags:\n"+flaghelp.Format(s.globalFlags("")), helpWidth(s)))
}

// description returns the details of a command, followed by its examples.
func (c *command) description() string {
	if c.example == "" {
		return c.details
	}
	return strings.TrimLeft(c.details+"\n\nExamples:\n  "+strings.ReplaceAll(c.example, "\n", "\n  "), "\n")
}

// ExitCodes describes the exit codes.
const ExitCodes = "0 success; 1 failure, with the reason on stderr; 2 invalid command line;\n" +
	"3 the key, lease or user does not exist, or a condition failed."
