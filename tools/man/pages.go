package main

import (
	"context"
	"strings"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/services/console"
	"github.com/kvorum/kvorum/services/etcd"
	"github.com/kvorum/kvorum/services/node"
	"github.com/kvorum/kvorum/services/watch"
	"github.com/kvorum/kvorum/tools/kvorum/cli"
)

// service is a program that runs in the background.
type service struct {
	name, about, details string
	main                 func(context.Context, []string) error
	commands             []command
}

// command is what a service's program does instead of serving.
type command struct{ name, args, about string }

var services = []service{
	{
		"kvorum-node", "storage node of Kvorum, a store for coordination data",
		"A cluster has 1 to 7 nodes, each with its own data directory. Any NATS client can connect to them.", node.Main,
		[]command{
			{"restore", "BACKUP", "Creates the data directory of a cluster's first node from a backup. The node must not be running."},
			{"fill-secret", "NAME", "Generates the keys that a Kubernetes Secret lacks, and never replaces one. The Helm chart runs it in a Job."},
		},
	},
	{"kvorum-watch", "watch fan-out of Kvorum", "It publishes changes to watchers. One replica is active; another takes over if it fails.", watch.Main, nil},
	{"kvorum-etcd", "gateway of Kvorum for etcd's clients", "It serves etcd's v3 API from a Kvorum cluster.", etcd.Main, nil},
	{"kvorum-console", "web console of Kvorum", "It shows the health, keys and history of a cluster.", console.Main, nil},
}

// pages are all manual pages by the names of their files.
func pages(date string) map[string]string {
	all := map[string]string{"kvorum.1": kvorum(date)}
	for _, s := range services {
		all[s.name+".8"] = s.page(date)
	}
	return all
}

func (s service) page(date string) string {
	p, fs := newPage(s.name, 8, s.about, date), svc.FlagsOf(s.main)
	p.macro("SH", "SYNOPSIS")
	p.macro("B", s.name+" [flags]")
	for _, c := range s.commands {
		p.WriteString(".br\n")
		p.macro("B", s.name+" "+c.name+" [flags] "+c.args)
	}
	p.macro("SH", "DESCRIPTION")
	p.text(s.details + "\n\nIt runs until it gets SIGTERM, SIGINT or SIGHUP, and logs to stderr.")
	p.macro("SH", "OPTIONS")
	p.flags(fs)
	for _, c := range s.commands {
		p.macro("SH", "THE COMMAND "+strings.ToUpper(c.name))
		p.text(c.about)
		p.flags(own(svc.FlagsOf(s.main, c.name)))
	}
	p.macro("SH", "CONFIGURATION FILE")
	p.text("Each option can be a line of the file that --config names, such as\n  log-level = warn\n" +
		"Lines that begin with # are comments. A value has no quotation marks. The command line overrides the environment, which overrides the file.")
	p.macro("SH", "ENVIRONMENT")
	p.text("Each option can be a variable: --log-level is " + svc.SettingVariable(fs, "log-level") + ", and --config is " + svc.SettingVariable(fs, "config") + ".")
	p.macro("SH", "EXIT STATUS")
	p.text("0 graceful shutdown; 1 failure, with the reason on stderr; 2 invalid configuration.")
	p.seeAlso(s.name)
	return p.String()
}

// own are a command's flags but those that every program has.
func own(fs *pflag.FlagSet) *pflag.FlagSet {
	common, rest := svc.Flags(""), pflag.NewFlagSet("", pflag.ContinueOnError)
	rest.SortFlags = false
	fs.VisitAll(func(f *pflag.Flag) {
		if common.Lookup(f.Name) == nil {
			rest.AddFlag(f)
		}
	})
	return rest
}

func kvorum(date string) string {
	commands, global := cli.Manual()
	p := newPage("kvorum", 1, "read, write and operate a Kvorum cluster", date)
	p.macro("SH", "SYNOPSIS")
	p.macro("B", "kvorum COMMAND [flags] [arguments]")
	p.macro("SH", "DESCRIPTION")
	p.text("Kvorum keeps coordination data. Keys are given as they are, such as /db/primary.")
	p.macro("SH", "OPTIONS")
	p.text("All commands but dev take these:")
	p.flags(global)
	p.macro("SH", "COMMANDS")
	for _, c := range commands {
		p.macro("SS", c.Usage)
		p.text(sentence(c.Summary) + "\n\n" + c.Details)
		p.flags(c.Flags)
	}
	p.macro("SH", "EXIT STATUS")
	p.text(cli.ExitCodes)
	p.seeAlso("kvorum")
	return p.String()
}

// seeAlso names all other pages.
func (p *page) seeAlso(name string) {
	var others []string
	if name != "kvorum" {
		others = append(others, `\fBkvorum\fR(1)`)
	}
	for _, s := range services {
		if s.name != name {
			others = append(others, `\fB`+escape(s.name)+`\fR(8)`)
		}
	}
	p.macro("SH", "SEE ALSO")
	p.WriteString(strings.Join(others, ",\n") + "\n")
}
