package subcommand

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// repeatsMax bounds an argument that may be repeated.
const repeatsMax = 1000

// Verb is a subcommand, named by the first argument.
type Verb struct {
	Name    string
	Args    string // as in the help: [X] is optional, and X... may be repeated
	Flags   string // the names of its own flags; a flag that no verb names applies to all verbs
	Summary string
	Run     RunFunc
}

// arity returns the minimum and maximum number of arguments.
func (v Verb) arity() (least, most int) {
	most = len(strings.Fields(v.Args))
	least = most - strings.Count(v.Args, "[")
	if strings.Contains(v.Args, "...") {
		most += repeatsMax - 1
	}
	return least, most
}

// WithVerbs makes a command dispatch to subcommands. It sets c.Details to one line for each verb, followed by the text more.
func WithVerbs(c *Command, more string, list ...Verb) *Command {
	var names, lines []string
	width := 0
	for _, v := range list {
		_, most := v.arity()
		names, c.Most, width = append(names, v.Name), max(c.Most, 1+most), max(width, len(v.Name+" "+v.Args))
	}
	for _, v := range list {
		summary := strings.ReplaceAll(v.Summary, "\n", "\n"+strings.Repeat(" ", width+4))
		lines = append(lines, fmt.Sprintf("  %-*s  %s", width, v.Name+" "+v.Args, summary))
	}
	c.Verbs = list
	c.Args, c.Least = strings.TrimSpace(strings.Join(names, "|")+" "+c.Args), 1
	c.Details = strings.TrimRight(strings.Join(append(lines, more), "\n"), "\n")
	c.Run = func(ctx context.Context, s *Session, args []string) error {
		i := slices.Index(names, args[0])
		if i < 0 {
			return Unknown(c.Name+" command", args[0], names, "kvorum "+c.Name+" --help")
		}
		v, args := list[i], args[1:]
		if least, most := v.arity(); len(args) < least || len(args) > most {
			return Usagef("%s after %s: usage: kvorum %s", Given(len(args)), v.Name, strings.TrimSpace(c.Name+" "+v.Name+" "+v.Args))
		}
		for _, other := range list {
			foreign := slices.DeleteFunc(strings.Fields(other.Flags), func(name string) bool { return slices.Contains(strings.Fields(v.Flags), name) })
			if err := RefuseFlags(c.Flags, v.Name, foreign...); err != nil {
				return err
			}
		}
		return v.Run(ctx, s, args)
	}
	return c
}

// RefuseFlags returns a usage error if one of the named flags was given. use describes the form of the command in which they
// have no effect.
func RefuseFlags(fs *pflag.FlagSet, use string, flags ...string) error {
	for _, name := range flags {
		if fs.Changed(name) {
			return Usagef("--%s does not apply to %s: leave the flag out", name, use)
		}
	}
	return nil
}
