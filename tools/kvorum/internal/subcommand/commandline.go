package subcommand

import (
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/tools/kvorum/internal/shell"
)

// ConnectionArgs returns the global flags that were given before or after the command, without
// passwords, so that a printed command reaches the same cluster as the same user.
func ConnectionArgs(root, command *pflag.FlagSet) (args []string) {
	root.VisitAll(func(f *pflag.Flag) {
		value := f.Value.String()
		switch f.Name {
		case "output", "timeout", "version":
			return
		case "server":
			value = svc.RedactURLs(value)
		case "token-command": // it may contain a secret
			value = "COMMAND"
		case "user":
			value, _, _ = strings.Cut(value, ":")
		}
		if f.Changed || command.Changed(f.Name) {
			args = append(args, "--"+f.Name+"="+value)
		}
	})
	return args
}

// Line returns a command line to print in a hint. It has the session's connection flags, so it reaches the same cluster.
func Line(s *Session, name string, args ...string) string {
	return shell.Join(slices.Concat([]string{"kvorum"}, strings.Fields(name), s.ConnectionArgs, args)...)
}

// LineWithFlags is like Line, and repeats the flags in fs that were given, followed by the flags in more. It is for the correction
// of a command whose own flags contain no secrets.
func LineWithFlags(s *Session, name string, fs *pflag.FlagSet, args []string, more ...string) string {
	var words []string
	fs.VisitAll(func(f *pflag.Flag) {
		list, isList := f.Value.(pflag.SliceValue)
		switch value := f.Value.String(); {
		case !f.Changed:
		case isList:
			for _, element := range list.GetSlice() {
				words = append(words, "--"+f.Name+"="+element)
			}
		case f.NoOptDefVal != "" && value == f.NoOptDefVal:
			words = append(words, "--"+f.Name)
		default:
			words = append(words, "--"+f.Name+"="+value)
		}
	})
	words = append(words, more...)
	if slices.ContainsFunc(args, func(arg string) bool { return len(arg) > 1 && arg[0] == '-' }) {
		words = append(words, "--")
	}
	return Line(s, name, append(words, args...)...)
}

// KeyArgs returns the final arguments with which a command selects a key or a prefix. It is the inverse of SpanOf.
func KeyArgs(key string, prefix bool) (args []string) {
	if prefix && !strings.HasSuffix(key, "/") {
		args = append(args, "--prefix")
	}
	if strings.HasPrefix(key, "-") {
		args = append(args, "--")
	}
	return append(args, key)
}
