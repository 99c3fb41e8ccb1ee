package cli

import (
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/libs/svc"
	"github.com/kvorum/kvorum/tools/kvorum/internal/shell"
)

// connectionArgs returns the global flags that were given before or after the command, without
// passwords, so that a printed command reaches the same cluster as the same user.
func connectionArgs(root, command *pflag.FlagSet) (args []string) {
	root.VisitAll(func(f *pflag.Flag) {
		value := f.Value.String()
		switch f.Name {
		case "output", "timeout", "version":
			return
		case "server":
			value = svc.RedactURLs(value)
		case "user":
			value, _, _ = strings.Cut(value, ":")
		}
		if f.Changed || command.Changed(f.Name) {
			args = append(args, "--"+f.Name+"="+value)
		}
	})
	return args
}

// commandLine returns a command for a hint. It reaches the same cluster as the session.
func commandLine(s *session, name string, args ...string) string {
	return shell.Join(slices.Concat([]string{"kvorum", name}, s.connectionArgs, args)...)
}

// keyArgs returns the last arguments of a command that selects a key or prefix as spanOf does.
func keyArgs(key string, prefix bool) (args []string) {
	if prefix && !strings.HasSuffix(key, "/") {
		args = append(args, "--prefix")
	}
	if strings.HasPrefix(key, "-") {
		args = append(args, "--")
	}
	return append(args, key)
}
