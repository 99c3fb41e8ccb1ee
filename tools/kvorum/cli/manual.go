package cli

import (
	"strings"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/libs/client"
)

// Command is the help of one command.
type Command struct {
	Usage, Summary, Details string
	Flags                   *pflag.FlagSet // its own; nil for none
}

// Manual returns all commands and the flags that they share, whatever the environment says.
func Manual() (list []Command, global *pflag.FlagSet) {
	for _, c := range commands() {
		usage := strings.TrimSpace("kvorum " + c.names() + " [flags] " + c.args)
		list = append(list, Command{usage, c.summary, c.description(), c.flags})
	}
	s := &session{server: defaultServers, timeout: client.DefaultTimeout}
	return list, s.globalFlags("kvorum")
}
