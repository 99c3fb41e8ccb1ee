package subcommand

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/admin"
	"github.com/kvorum/kvorum/internal/input"
)

// AnyPrefixFlag makes a command take its prefix literally. Unlike an argument, it cannot result from an empty shell variable.
const AnyPrefixFlag = "--any-prefix"

// PrefixHelp is the help's paragraph for a command with a PrefixGuard.
const PrefixHelp = "A prefix must contain a name, end with one of /-_.: and have no wildcard, because / selects nearly all keys, and\n" +
	"/app also selects /apple. " + AnyPrefixFlag + " takes any prefix literally."

// PrefixGuard applies admin.CheckPrefix to the arguments of a command that deletes, rewrites, grants or limits a prefix.
type PrefixGuard struct {
	Any     bool // --any-prefix is given
	command string
	flags   *pflag.FlagSet
}

// NewPrefixGuard defines --any-prefix in fs, the flags of the named command.
func NewPrefixGuard(command string, fs *pflag.FlagSet) *PrefixGuard {
	g := &PrefixGuard{command: command, flags: fs}
	fs.BoolVar(&g.Any, "any-prefix", false, "accept a prefix without a name or a final separator, such as / or /app")
	return g
}

// Check returns a usage error with the corrected command line if the prefix args[i] is refused.
func (g *PrefixGuard) Check(s *Session, args []string, i int) error {
	return g.check(s, args, i, admin.CheckPrefix)
}

// CheckHarmless is like Check, with the rules of admin.CheckHarmlessPrefix.
func (g *PrefixGuard) CheckHarmless(s *Session, args []string, i int) error {
	return g.check(s, args, i, admin.CheckHarmlessPrefix)
}

func (g *PrefixGuard) check(s *Session, args []string, i int, rule func(prefix string) error) error {
	var refusal *admin.PrefixError
	if g.Any || !errors.As(rule(args[i]), &refusal) {
		return nil
	}
	if _, wildcard := input.BeforeWildcard(args[i]); wildcard != "" && refusal.Suggestion == "" {
		return Usagef("%s: name each prefix without it, or add %s if the keys contain a %s", refusal.Reason, AnyPrefixFlag, wildcard)
	}
	if refusal.Suggestion == "" {
		return g.Refuse(s, args, refusal.Reason)
	}
	corrected := slices.Clone(args)
	corrected[i] = refusal.Suggestion
	omitted := ""
	if refusal.Suggestion == args[i]+"/" {
		omitted = fmt.Sprintf(", for the keys below %s without that key itself,", KeyText(args[i]))
	}
	return Usagef("%s: add %s if that is intended, or%s use %s", refusal.Reason, AnyPrefixFlag, omitted, LineWithFlags(s, g.command, g.flags, corrected))
}

// Refuse returns the usage error for arguments that are accepted only with --any-prefix.
func (g *PrefixGuard) Refuse(s *Session, args []string, reason string) error {
	return Usagef("%s: is a variable empty? If it is intended, use %s", reason, LineWithFlags(s, g.command, g.flags, args, AnyPrefixFlag))
}

// GuardedKeyArgs is like KeyArgs, for a command with a PrefixGuard.
func GuardedKeyArgs(key string, prefix bool) []string {
	if SelectionOf(key, prefix).Prefix && admin.CheckPrefix(key) != nil {
		return append([]string{AnyPrefixFlag}, KeyArgs(key, prefix)...)
	}
	return KeyArgs(key, prefix)
}

// NameGuard refuses a prefix without a name, for a command that hands all keys below it to a program or a directory.
type NameGuard struct{ any bool }

// NewNameGuard defines --any-prefix in fs.
func NewNameGuard(fs *pflag.FlagSet) *NameGuard {
	g := &NameGuard{}
	fs.BoolVar(&g.any, "any-prefix", false, "accept a prefix without a name, such as /")
	return g
}

// PrefixOf is like the function PrefixOf, and also returns a usage error if the prefix is refused.
func (g *NameGuard) PrefixOf(arg string) (string, error) {
	prefix, err := PrefixOf(arg)
	if err != nil || g.any {
		return prefix, err
	}
	if err := admin.CheckPrefixName(prefix); err != nil {
		return "", Usagef("%v: is a variable empty? If it is intended, add %s", err, AnyPrefixFlag)
	}
	return prefix, nil
}
