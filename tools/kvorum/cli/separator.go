package cli

import (
	"strings"

	"github.com/kvorum/kvorum/tools/kvorum/internal/shell"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand/processcmd"
)

// programIndex returns the index in line.Args at which the COMMAND to run begins, or -1 if the line has none.
func programIndex(c *subcommand.Command, line commandLine) int {
	at := c.ProgramAt
	switch {
	case at == 0:
		return -1
	case c.Name == "exec" && line.Dash > at && !processcmd.IsProgram(line.Args[at]): // the arguments before "--" are further prefixes
		at = line.Dash
	}
	if at >= len(line.Args) || (c.Name == "exec" && strings.HasSuffix(line.Args[at], "/")) { // an argument that ends with a slash is a prefix
		return -1
	}
	return at
}

// checkSeparator refuses a command line whose "--" is not between kvorum's arguments and the COMMAND that it runs. Without flags
// after the COMMAND, the "--" may be left out.
func checkSeparator(c *subcommand.Command, line commandLine) error {
	usage := "usage: kvorum " + c.Name + " [flags] " + c.Args
	switch at := programIndex(c, line); {
	case line.Dash >= 0 && line.Dash < min(c.ProgramAt, len(line.Args)) && !strings.HasPrefix(line.Args[line.Dash], "-") && !line.Has("list"):
		return subcommand.Usagef("%s is missing before --: %s", strings.TrimSuffix(strings.Fields(c.Args)[line.Dash], "..."), usage)
	case at < 0 || c.Name == "register": // register refuses any COMMAND without "--", which could be part of an unquoted VALUE
		return nil
	case line.FlagAfter(at) != "":
		return subcommand.Usagef("%s follows the command %s: put kvorum's flags first, and -- before the command: %s",
			line.FlagAfter(at), shell.Join(line.Args[at]), usage)
	case line.Dash > at:
		return subcommand.Usagef("the command %s would not get its --: put another -- before the command: %s", shell.Join(line.Args[at]), usage)
	}
	return nil
}
