package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/shell"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

const (
	// completeCommand is what the completion scripts run. It is not in the help.
	completeCommand = "__complete"
	completeTimeout = 2 * time.Second
)

// complete prints the completions for the last word of the command line in args[0], one per line, with a description after a tab.
// The bash script also passes args[1], the part of that word which bash will replace. The completions are then printed as escaped
// replacements for that part, without descriptions. The exit code ExitNo tells the shell to offer file names.
func complete(ctx context.Context, out io.Writer, args []string) error {
	words, quote := shell.Split(args[0])
	if len(words) < 2 {
		return nil
	}
	typed := words[len(words)-1]
	s := &subcommand.Session{In: strings.NewReader(""), Out: io.Discard, Err: io.Discard}
	defer func() { s.Token.Close() }()
	candidates, kind, flag := analyseLine(s, words[1:len(words)-1], typed)
	if kind == fileArgument {
		return subcommand.ErrNo
	}
	ctx, cancel := context.WithTimeout(ctx, completeTimeout)
	defer cancel()
	for _, name := range namesOf(ctx, s, kind, typed[len(flag):]) {
		if utf8.ValidString(name) && !strings.ContainsFunc(name, func(r rune) bool { return !strconv.IsPrint(r) }) {
			candidates = append(candidates, name)
		}
	}
	for _, c := range candidates {
		c = flag + c
		if !strings.HasPrefix(c, typed) {
			continue
		}
		if len(args) > 1 {
			c, _, _ = strings.Cut(c, "\t")
			c = args[1] + shell.Continue(c[len(typed):], quote)
		}
		fmt.Fprintln(out, c)
	}
	return nil
}

// argumentKind is what an argument or the value of a flag names.
type argumentKind int

const (
	otherArgument argumentKind = iota
	fileArgument
	keyArgument
	nodeArgument
	userArgument
	roleArgument
)

// argumentKinds maps the placeholders in usage lines and flags to their kinds. An entry can be limited to one command or flag by
// putting its name before the placeholder.
var argumentKinds = map[string]argumentKind{
	"KEY": keyArgument, "PREFIX": keyArgument, "TARGET": keyArgument, "lock NAME": keyArgument, "elect NAME": keyArgument, "to key": keyArgument,
	"NODE": nodeArgument, "member NAME": nodeArgument, "node NAME": nodeArgument, "user NAME": userArgument, "ROLE": roleArgument,
	"FILE": fileArgument, "file": fileArgument, "DIR": fileArgument, "DIRECTORY": fileArgument, "directory": fileArgument,
	"SOURCE": fileArgument, "COMMAND": fileArgument, "BACKUP": fileArgument, "path": fileArgument, "SRC:DEST": fileArgument,
	"data-dir string": fileArgument, "restore string": fileArgument,
}

func kindOf(owner, placeholder string) argumentKind {
	placeholder, _, _ = strings.Cut(strings.Trim(placeholder, "[]."), "|")
	return max(argumentKinds[placeholder], argumentKinds[owner+" "+placeholder])
}

// analyseLine parses the words of a command line before the word that is being typed, and sets the session's connection flags
// from them. It returns the completions that are known without a cluster, and the kind of name to look up in the cluster for
// further completions. If typed has the form "--name=value", the result flag is "--name=".
func analyseLine(s *subcommand.Session, before []string, typed string) (candidates []string, kind argumentKind, flag string) {
	root := s.GlobalFlags("")
	root.SetInterspersed(false)
	root.Usage = func() {}
	_ = root.Parse(before) // errors are expected, because the line is unfinished
	fs, c := s.GlobalFlags(""), commandNamed(root.Arg(0))
	fs.Usage = root.Usage
	if c != nil {
		if c.Local {
			fs = subcommand.FlagSet()
		}
		fs.AddFlagSet(c.Flags)
		_ = fs.Parse(root.Args()[1:])
	}
	_ = subcommand.ApplyVariables(s, root, fs)

	var valueOf *pflag.Flag
	if name, _, ok := strings.Cut(typed, "="); ok && strings.HasPrefix(name, "--") {
		valueOf, flag = fs.Lookup(name[2:]), name+"="
	} else if n := len(before) - 1; n >= 0 && strings.HasPrefix(before[n], "-") && subcommand.TakesNext(fs, before[n]) {
		valueOf = fs.Lookup(strings.TrimPrefix(before[n], "--"))
		if valueOf == nil {
			valueOf = fs.ShorthandLookup(before[n][1:])
		}
	}
	switch {
	case c != nil && fs.ArgsLenAtDash() >= 0 && strings.Contains(c.Args, "COMMAND"):
		return nil, fileArgument, ""
	case valueOf != nil && valueOf.Name == "output":
		return []string{"json", "table"}, otherArgument, flag
	case valueOf != nil:
		placeholder, _ := pflag.UnquoteUsage(valueOf)
		return nil, kindOf(valueOf.Name, placeholder), flag
	case strings.HasPrefix(typed, "-") && fs.ArgsLenAtDash() < 0:
		fs.VisitAll(func(f *pflag.Flag) {
			_, usage := pflag.UnquoteUsage(f)
			candidates = append(candidates, "--"+f.Name+"\t"+usage)
		})
		if c == nil {
			candidates = append(candidates, "--version\tprint the version")
		}
		return append(candidates, "--help\tshow help"), otherArgument, ""
	case c != nil:
		candidates, kind = nextArgument(c, fs.Args())
		return candidates, kind, ""
	case root.NArg() == 0 || (root.NArg() == 1 && root.Arg(0) == "help"):
		for _, c := range commands() {
			for name := range strings.SplitSeq(c.Names(), "|") {
				candidates = append(candidates, name+"\t"+c.Summary)
			}
		}
		candidates = append(candidates, "help\tshow the help of a command")
	}
	return candidates, otherArgument, ""
}

// nextArgument returns the candidates and the kind of the positional argument that follows args.
func nextArgument(c *subcommand.Command, args []string) (candidates []string, kind argumentKind) {
	usage := c.Args
	if i := slices.IndexFunc(c.Verbs, func(v subcommand.Verb) bool { return len(args) > 0 && v.Name == args[0] }); i >= 0 {
		usage, args = c.Verbs[i].Args, args[1:]
	} else if len(c.Verbs) > 0 && len(args) == 0 {
		for _, v := range c.Verbs {
			summary, _, _ := strings.Cut(v.Summary, "\n")
			candidates = append(candidates, v.Name+"\t"+summary)
		}
		return candidates, otherArgument
	}
	for i, placeholder := range strings.Fields(usage) {
		switch {
		case i == len(args) && placeholder == "ACCESS":
			return []string{"read", "write", "readwrite"}, otherArgument
		case i == len(args) && strings.HasSuffix(placeholder, "--"):
			return []string{"--"}, otherArgument
		case i == len(args) || strings.Contains(placeholder, "..."):
			return nil, kindOf(c.Name, placeholder)
		}
	}
	return nil, otherArgument
}

// namesOf asks the cluster for candidates. After an error it returns none, because a shell has nowhere to show the error.
func namesOf(ctx context.Context, s *subcommand.Session, kind argumentKind, typed string) (names []string) {
	if kind == otherArgument {
		return nil
	}
	c, err := s.Connect(ctx)
	if err != nil {
		return nil
	}
	defer c.Close()
	switch kind {
	case keyArgument:
		return subcommand.ChildrenOf(ctx, c, typed)
	case nodeArgument:
		members, _ := c.Members(ctx)
		return mapNames(members.GetMembers(), (*client.Member).GetName)
	}
	all, _ := c.Users(ctx)
	if kind == userArgument {
		return mapNames(all.GetUsers(), (*kvpb.User).GetName)
	}
	return mapNames(all.GetRoles(), (*kvpb.Role).GetName)
}

func mapNames[T any](list []T, name func(T) string) (names []string) {
	for _, x := range list {
		names = append(names, name(x))
	}
	return names
}
