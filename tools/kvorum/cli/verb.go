package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// repeatsMax bounds an argument that may be repeated.
const repeatsMax = 1000

// verb is a subcommand, named by the first argument.
type verb struct {
	name    string
	args    string // as in the help: [X] is optional, and X... may be repeated
	flags   string // names of its own flags; those that no verb names are for all
	summary string
	run     runFunc
}

// arity returns the least and the most arguments.
func (v verb) arity() (least, most int) {
	most = len(strings.Fields(v.args))
	least = most - strings.Count(v.args, "[")
	if strings.Contains(v.args, "...") {
		most += repeatsMax - 1
	}
	return least, most
}

// verbs makes a command dispatch to subcommands. Its details are a line for each, and then more.
func verbs(c *command, more string, list ...verb) *command {
	var names, lines []string
	width := 0
	for _, v := range list {
		_, most := v.arity()
		names, c.most, width = append(names, v.name), max(c.most, 1+most), max(width, len(v.name+" "+v.args))
	}
	for _, v := range list {
		summary := strings.ReplaceAll(v.summary, "\n", "\n"+strings.Repeat(" ", width+4))
		lines = append(lines, fmt.Sprintf("  %-*s  %s", width, v.name+" "+v.args, summary))
	}
	c.verbs = list
	c.args, c.least = strings.TrimSpace(strings.Join(names, "|")+" "+c.args), 1
	c.details = strings.TrimRight(strings.Join(append(lines, more), "\n"), "\n")
	c.run = func(ctx context.Context, s *session, args []string) error {
		i := slices.Index(names, args[0])
		if i < 0 {
			return unknown(c.name+" command", args[0], names, "kvorum "+c.name+" --help")
		}
		v, args := list[i], args[1:]
		if least, most := v.arity(); len(args) < least || len(args) > most {
			return usagef("%s after %s: usage: kvorum %s", given(len(args)), v.name, strings.TrimSpace(c.name+" "+v.name+" "+v.args))
		}
		for _, flag := range v.foreignFlags(c.flags, list) {
			if f := c.flags.Lookup(flag); !c.lenient && (!c.lenientDefaults || f.Value.String() != f.DefValue) {
				return usagef("--%s does not apply to %s: see kvorum %s --help", flag, v.name, c.name)
			}
			warnIgnored(s, c.flags, v.name, flag)
		}
		return v.run(ctx, s, args)
	}
	return c
}

// warnIgnored warns of those of the flags that were given, which have no effect on this use of a command.
func warnIgnored(s *session, fs *pflag.FlagSet, use string, flags ...string) {
	for _, name := range flags {
		if fs.Changed(name) {
			s.logf("--%s does not apply to %s, and is ignored", name, use)
		}
	}
}

// foreignFlags returns the flags that were given, and belong only to other verbs.
func (v verb) foreignFlags(fs *pflag.FlagSet, all []verb) (foreign []string) {
	own := strings.Fields(v.flags)
	for _, other := range all {
		for _, name := range strings.Fields(other.flags) {
			if fs.Changed(name) && !slices.Contains(own, name) && !slices.Contains(foreign, name) {
				foreign = append(foreign, name)
			}
		}
	}
	return foreign
}
