package cli

import (
	"fmt"
	"strings"

	"github.com/kvorum/kvorum/internal/flaghelp"
	"github.com/kvorum/kvorum/tools/kvorum/cli/internal/term"
)

// help prints the commands by group, each with a summary and an example.
func help(s *session, groups []group) {
	fmt.Fprint(s.Out, "Kvorum is a distributed key-value store for coordination data, on NATS.\n\nusage: kvorum COMMAND [flags] [arguments]\n")
	var rows [][]string
	for _, c := range commandsOf(groups) {
		example, _, _ := strings.Cut(c.example, "\n")
		rows = append(rows, []string{strings.TrimSuffix(c.name+", "+c.alias, ", "), c.summary, example})
	}
	lines := term.Align(rows, 0)
	for _, g := range groups {
		fmt.Fprintf(s.Out, "\n%s:\n", g.title)
		for _, line := range lines[:len(g.commands)] {
			fmt.Fprintf(s.Out, "  %s\n", strings.TrimSpace(line))
		}
		lines = lines[len(g.commands):]
	}
	fmt.Fprintf(s.Out, "\nGlobal flags:\n%s", flaghelp.Format(s.globalFlags("")))
	fmt.Fprint(s.Out, "\n"+environmentHelp)
	fmt.Fprint(s.Out, "\nExit codes: "+ExitCodes+"\n\nRun kvorum COMMAND --help for details.\n")
}

// commandHelp prints the help of one command.
func commandHelp(s *session, c *command) {
	fmt.Fprintf(s.Out, "%s.\n\nusage: kvorum %s\n", strings.ToUpper(c.summary[:1])+c.summary[1:], strings.TrimSpace(c.name+" [flags] "+c.args))
	if d := c.description(); d != "" {
		fmt.Fprintf(s.Out, "\n%s\n", d)
	}
	if c.flags != nil {
		fmt.Fprintf(s.Out, "\nFlags:\n%s", flaghelp.Format(c.flags))
	}
	fmt.Fprintf(s.Out, "\nGlobal flags:\n%s", flaghelp.Format(s.globalFlags("")))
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
