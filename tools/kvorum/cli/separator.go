package cli

import (
	"strings"

	"github.com/kvorum/kvorum/tools/kvorum/internal/cmdline"
	"github.com/kvorum/kvorum/tools/kvorum/internal/shell"
)

// programIndex returns the argument with which the COMMAND of a line begins, or -1 if it has none.
func programIndex(c *command, line cmdline.Line) int {
	at := c.programAt
	switch {
	case at == 0:
		return -1
	case c.name == "exec" && line.Dash > at && !isProgram(line.Args[at]): // more prefixes
		at = line.Dash
	}
	if at >= len(line.Args) || c.name == "exec" && strings.HasSuffix(line.Args[at], "/") { // a prefix
		return -1
	}
	return at
}

// checkSeparator refuses a line on which kvorum would take flags from its COMMAND. register refuses any
// COMMAND without "--" itself: the word may as well be a part of an unquoted VALUE.
func checkSeparator(c *command, line cmdline.Line) error {
	at := programIndex(c, line)
	if at < 0 || c.name == "register" || line.FlagAfter(at) == "" {
		return nil
	}
	return usagef("%s follows the command %s: put kvorum's flags first, and -- before the command: usage: kvorum %s [flags] %s",
		line.FlagAfter(at), shell.Join(line.Args[at]), c.name, c.args)
}

// separatorWarning describes a "--" that is not between kvorum's arguments and the COMMAND, or returns "".
func separatorWarning(c *command, line cmdline.Line) string {
	switch at := programIndex(c, line); {
	case line.Dash < 0 || c.programAt == 0:
	case line.Dash < min(c.programAt, len(line.Args)) && !strings.HasPrefix(line.Args[line.Dash], "-"):
		name := strings.TrimSuffix(strings.Fields(c.args)[line.Dash], "...")
		return name + " is missing before --: using " + shell.Join(line.Args[line.Dash])
	case at >= 0 && line.Dash > at && c.name != "register": // which refuses it
		return "the command " + shell.Join(line.Args[at]) + " does not get its --: put another one before the command"
	}
	return ""
}
