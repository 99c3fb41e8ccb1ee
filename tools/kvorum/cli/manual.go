package cli

import (
	"strings"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// Command is the help of one command.
type Command struct {
	Usage, Summary, Details string
	Flags                   *pflag.FlagSet // the command's own flags, or nil
	Names                   []string       // such as "put", or with verbs "lease grant", "lease revoke"
}

// Manual returns the help of all commands, and the global flags. Their defaults do not depend on the environment.
func Manual() (list []Command, global *pflag.FlagSet) {
	for _, c := range commands() {
		usage := strings.TrimSpace("kvorum " + c.Names() + " [flags] " + c.Args)
		var names []string
		for _, verb := range c.Verbs {
			names = append(names, c.Name+" "+verb.Name)
		}
		if names == nil {
			names = []string{c.Name}
		}
		list = append(list, Command{usage, c.Summary, description(c), c.Flags, names})
	}
	s := &subcommand.Session{Server: subcommand.DefaultServers, Timeout: client.DefaultTimeout}
	return list, s.HelpFlags("kvorum")
}
