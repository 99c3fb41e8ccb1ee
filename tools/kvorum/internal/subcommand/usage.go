package subcommand

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/input"
)

// UsageError reports an invalid command line. The command has done nothing.
type UsageError struct{ message string }

func (e *UsageError) Error() string { return e.message }

// Usagef returns a UsageError.
func Usagef(format string, args ...any) error { return &UsageError{fmt.Sprintf(format, args...)} }

// Given returns the phrase "got N arguments" for an error message.
func Given(n int) string {
	if n == 1 {
		return "got 1 argument"
	}
	return fmt.Sprintf("got %d arguments", n)
}

// ParseError turns an error of the flag parser into a usage error. For an unknown flag, it suggests the nearest known one.
func ParseError(command string, fs *pflag.FlagSet, err error) error {
	var notExist *pflag.NotExistError
	help := strings.TrimSpace("kvorum " + command + " --help")
	switch {
	case errors.Is(err, pflag.ErrHelp):
		return err
	case errors.As(err, &notExist):
		var names []string
		fs.VisitAll(func(f *pflag.Flag) { names = append(names, "--"+f.Name) })
		if notExist.GetSpecifiedShortnames() != "" {
			return Unknown("flag", "-"+notExist.GetSpecifiedName(), names, help)
		}
		return Unknown("flag", "--"+notExist.GetSpecifiedName(), names, help)
	}
	return Usagef("%v: see %s", err, help)
}

// fromEtcd maps the flags and commands of etcdctl and other tools to their equivalents here. Unknown suggests the first
// equivalent that the command has, or that is a phrase such as a whole command line.
var fromEtcd = map[string][]string{
	"--cacert":          {"--ca-file"},
	"--cert":            {"--cert-file"},
	"--command-timeout": {"--timeout"},
	"--count-only":      {"--count", "kvorum list --count"},
	"--endpoints":       {"--server"},
	"--json":            {"--output json"},
	"--password":        {"--new-password-file", "--password-file"},
	"health":            {"status"},
	"--key":             {"--key-file"},
	"--keys-only":       {"--keys", "kvorum list --keys"},
	"--prev-kv":         {"--prev"},
	"--rev":             {"--revision", "--from"},
	"--write-out":       {"--output"},
	"-w":                {"--output"},
	"alarm":             {"status"},
	"backup":            {"kvorum snapshot save"},
	"restore":           {"kvorum-node restore"},
	"endpoint":          {"status"},
	"timetolive":        {"info"},
}

// Unknown returns the usage error for a name that is not among names, with a suggestion if there is one.
func Unknown(what, name string, names []string, help string) error {
	for _, here := range fromEtcd[name] {
		if slices.Contains(names, here) || strings.Contains(here, " ") {
			return Usagef("unknown %s %s: did you mean %s?", what, name, here)
		}
	}
	if near := input.NearestName(name, names); near != "" {
		return Usagef("unknown %s %s: did you mean %s?", what, name, near)
	}
	return Usagef("unknown %s %s: see %s", what, name, help)
}

// NumbersLast moves the positional arguments behind a "--" if one of them is a negative number such as -5, which pflag would
// parse as a flag.
func NumbersLast(fs *pflag.FlagSet, args []string) []string {
	var flags, rest []string
	numbers := false
	for i := 0; i < len(args); i++ {
		arg := args[i]
		number := len(arg) > 1 && arg[0] == '-' && strings.ContainsRune(".0123456789", rune(arg[1]))
		switch {
		case arg == "--":
			rest = append(rest, args[i+1:]...)
			i = len(args)
		case number || arg == "-" || !strings.HasPrefix(arg, "-"):
			rest, numbers = append(rest, arg), numbers || number
		default:
			flags = append(flags, arg)
			if TakesNext(fs, arg) && i+1 < len(args) {
				i++
				flags = append(flags, args[i])
			}
		}
	}
	if !numbers {
		return args
	}
	return append(append(flags, "--"), rest...)
}

// TakesNext reports whether the flag arg takes the next word as its value.
func TakesNext(fs *pflag.FlagSet, arg string) bool {
	f := input.LookupFlag(fs, arg)
	return f != nil && f.NoOptDefVal == ""
}

// FlagSet returns an empty flag set for a command's own flags.
func FlagSet() *pflag.FlagSet {
	fs := pflag.NewFlagSet("", pflag.ContinueOnError)
	fs.SortFlags = false
	return fs
}
