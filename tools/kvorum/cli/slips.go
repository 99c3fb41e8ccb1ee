package cli

import (
	"slices"
	"strings"

	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
	"github.com/kvorum/kvorum/tools/kvorum/internal/supervisor"
)

// emptyArguments lists the arguments that may be empty, but then have a special meaning that deserves a warning.
var emptyArguments = []struct {
	commands string // command names, each with its verb, separated by commas
	index    int    // the argument's position after the verb
	with     string // if set, the warning applies only with this flag
	warning  string
}{
	{"list,du", 0, "", "PREFIX is empty, which selects all keys"},
	{"get,watch,history,log", 0, "prefix", "KEY is empty, which selects all keys"},
	{"retain", 0, "", "PREFIX is empty"},
	{"lock", 0, "list", "NAME is empty"},
	{"user show", 0, "", "NAME is empty, which selects the only user if there is just one"},
	{"role show", 0, "", "ROLE is empty, which selects the only role if there is just one"},
	{"role revoke", 1, "prefix", "KEY is empty, which selects all keys"},
	{"role revoke", 1, "to", "KEY is empty, so the range begins with the first key"},
}

// requiredArguments names the first argument of the verbs that write, and would take an empty one for a default.
var requiredArguments = map[string]string{"import nats-kv": "URL", "export nats-kv": "URL", "user limit": "NAME"}

// checkRequired refuses an empty argument in requiredArguments.
func checkRequired(c *subcommand.Command, args []string) error {
	if len(args) < 2 || args[1] != "" {
		return nil
	}
	if name, found := requiredArguments[c.Name+" "+args[0]]; found {
		return subcommand.Usagef("%s is empty: give it a value: usage: kvorum %s %s %[1]s ...", name, c.Name, args[0])
	}
	return nil
}

// warnOfSlips prints warnings for the arguments in emptyArguments.
func warnOfSlips(s *subcommand.Session, c *subcommand.Command, line commandLine) {
	if supervisor.Marked() { // the parent process has already printed the warnings
		return
	}
	name, args := c.Name, line.Args
	if len(c.Verbs) > 0 && len(args) > 0 {
		name, args = name+" "+args[0], args[1:]
	}
	for _, e := range emptyArguments {
		if slices.Contains(strings.Split(e.commands, ","), name) && e.index < len(args) && args[e.index] == "" && (e.with == "" || line.Has(e.with)) {
			s.Logf("warning: %s", e.warning)
		}
	}
}
