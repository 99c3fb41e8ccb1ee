package input

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/pflag"
)

// longFlag matches the name of a flag, also one that the command does not have, such as a misspelt --dry-run.
var longFlag = regexp.MustCompile(`^--[a-z][a-z0-9-]*$`)

// joinedEmpty is the annotation that AllowJoinedEmpty sets.
const joinedEmpty = "flagvalue-joined-empty"

// AllowJoinedEmpty lets flags have an empty value in the form --name=, for callers that cannot leave a flag out, such as a
// systemd unit. The form --name "" is still refused.
func AllowJoinedEmpty(fs *pflag.FlagSet, names ...string) {
	for _, name := range names {
		fs.Lookup(name).Annotations = map[string][]string{joinedEmpty: nil}
	}
}

// checkGiven refuses a value that an empty shell variable may have left. In quotation marks, such a variable gives the flag an
// empty value. Without them, it makes the flag take the next word of args.
func checkGiven(fs *pflag.FlagSet, args []string, f *pflag.Flag, value string) error {
	separate := false
	for i := 1; i < len(args); i++ {
		separate = separate || args[i] == value && LookupFlag(fs, args[i-1]) == f
	}
	word, _, _ := strings.Cut(value, "=") // what follows may be a credential
	_, mayBeJoined := f.Annotations[joinedEmpty]
	switch {
	case separate && (value == "--" || word == "-h" || longFlag.MatchString(word) || LookupFlag(fs, word) != nil):
		return fmt.Errorf("--%s has no value before %s: give it one, or write --%s=%s if that is the value", f.Name, word, f.Name, word)
	case value != "", strings.Contains(strings.ToLower(f.Usage), "empty:"), mayBeJoined && !separate:
		return nil
	}
	return fmt.Errorf("--%s is empty: give it a value, or leave the flag out", f.Name)
}

// LookupFlag returns the flag that a word such as --output or -o names, or nil.
func LookupFlag(fs *pflag.FlagSet, word string) *pflag.Flag {
	if name, long := strings.CutPrefix(word, "--"); long {
		return fs.Lookup(name)
	}
	if len(word) == 2 && word[0] == '-' {
		return fs.ShorthandLookup(word[1:])
	}
	return nil
}
