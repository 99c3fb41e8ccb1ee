package cli

import (
	"strings"

	"github.com/kvorum/kvorum/tools/kvorum/internal/cmdline"
	"github.com/kvorum/kvorum/tools/kvorum/internal/command"
	"github.com/kvorum/kvorum/tools/kvorum/internal/command/process"
	"github.com/kvorum/kvorum/tools/kvorum/internal/shell"
)

// programIndex returns the index in line.Args at which the COMMAND to run begins, or -1 if the line has none.
func programIndex(c *command.Command, line cmdline.Line) int {
	at := c.ProgramAt
	switch {
	case at == 0:
		return -1
	case c.Name == "exec" && line.Dash > at && !process.IsProgram(line.Args[at]): // the arguments before "--" are further prefixes
		at = line.Dash
	}
	if at >= len(line.Args) || (c.Name == "exec" && strings.HasSuffix(line.Args[at], "/")) { // an argument that ends with a slash is a prefix
		return -1
	}
	return at
}

// checkSeparator refuses a command line without "--" on which kvorum would parse flags that are meant for the COMMAND that it
// runs. It skips kvorum register, which itself refuses any COMMAND without "--", because such a word could also be part of an
// unquoted VALUE.
func checkSeparator(c *command.Command, line cmdline.Line) error {
	at := programIndex(c, line)
	if at < 0 || c.Name == "register" || line.FlagAfter(at) == "" {
		return nil
	}
	return command.Usagef("%s follows the command %s: put kvorum's flags first, and -- before the command: usage: kvorum %s [flags] %s",
		line.FlagAfter(at), shell.Join(line.Args[at]), c.Name, c.Args)
}

// separatorWarning describes a "--" that is not between kvorum's arguments and the COMMAND, or returns "".
func separatorWarning(c *command.Command, line cmdline.Line) string {
	switch at := programIndex(c, line); {
	case line.Dash < 0 || c.ProgramAt == 0:
	case line.Dash < min(c.ProgramAt, len(line.Args)) && !strings.HasPrefix(line.Args[line.Dash], "-"):
		name := strings.TrimSuffix(strings.Fields(c.Args)[line.Dash], "...")
		return name + " is missing before --: using " + shell.Join(line.Args[line.Dash])
	case at >= 0 && line.Dash > at && c.Name != "register": // register reports this as an error
		return "the command " + shell.Join(line.Args[at]) + " does not get its --: put another one before the command"
	}
	return ""
}
