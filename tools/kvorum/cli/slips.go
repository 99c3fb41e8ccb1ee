package cli

import (
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/tools/kvorum/internal/cmdline"
	"github.com/kvorum/kvorum/tools/kvorum/internal/command"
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
	{"get,del,watch,history,log,revert", 0, "prefix", "KEY is empty, which selects all keys"},
	{"retain", 0, "", "PREFIX is empty"},
	{"lock", 0, "list", "NAME is empty"},
	{"import nats-kv,export nats-kv", 0, "", "URL is empty, which selects the default server"},
	{"user show,user limit", 0, "", "NAME is empty, which selects the only user if there is just one"},
	{"role show", 0, "", "ROLE is empty, which selects the only role if there is just one"},
	{"role grant", 2, "prefix", "KEY is empty, which selects all keys"},
	{"role revoke", 1, "prefix", "KEY is empty, which selects all keys"},
	{"role grant", 2, "to", "KEY is empty, so the range begins with the first key"},
	{"role revoke", 1, "to", "KEY is empty, so the range begins with the first key"},
}

// warnOfSlips prints warnings for a command line that empty shell variables may have changed by accident. It only warns, because
// refusing the line would break scripts that earlier releases have accepted.
func warnOfSlips(s *command.Session, c *command.Command, fs *pflag.FlagSet, line cmdline.Line) {
	if supervisor.Marked() { // the parent process has already printed the warnings
		return
	}
	warnings := []string{separatorWarning(c, line)}
	for _, f := range line.Flags {
		warnings = append(warnings, flagWarning(c, fs, f))
	}
	name, args := c.Name, line.Args
	if len(c.Verbs) > 0 && len(args) > 0 {
		name, args = name+" "+args[0], args[1:]
	}
	for _, e := range emptyArguments {
		if slices.Contains(strings.Split(e.commands, ","), name) && e.index < len(args) && args[e.index] == "" && (e.with == "" || line.Has(e.with)) {
			warnings = append(warnings, e.warning)
		}
	}
	for _, warning := range warnings {
		if warning != "" {
			s.Logf("warning: %s", warning)
		}
	}
}

// flagWarning returns f.Warning, except where a command has its own meaning or message for an empty value.
func flagWarning(c *command.Command, fs *pflag.FlagSet, f cmdline.Flag) string {
	if f.Known == nil || !f.HasValue || f.Value != "" {
		return f.Warning(fs)
	}
	switch name := f.Known.Name; {
	case c.Name == "role" && name == "to":
		return "--to is empty, so the range has no end"
	case name == "server":
		return "--server is empty, which selects 127.0.0.1:4222 whatever $" + command.ServerVariable + " says"
	case slices.Contains([]string{"password-file", "inbox-prefix", "subject-prefix", "context"}, name) && os.Getenv(command.VariableOf(name)) != "":
		return "--" + name + " is empty, and overrides $" + command.VariableOf(name)
	case c.Name == "sync" && (name == "check" || name == "reload") && !f.Separate: // the systemd unit passes empty values on purpose
		return ""
	case name == "note" || name == "link-account": // an empty value means none
		return ""
	case slices.Contains([]string{"at", "author", "since", "for", "to", "confd", "template", "encrypt-to", "recipients-file", "data-dir", "client-host"}, name): // the command refuses an empty value
		return ""
	}
	return f.Warning(fs)
}
