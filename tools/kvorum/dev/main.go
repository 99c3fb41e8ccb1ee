package dev

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/internal/system/dirowner"
)

// options are the flags of kvorum dev.
type options struct {
	nodes        int // 0: as the data folder was made, or three
	fanouts      int
	dataDir      string
	clientHost   string
	clientPort   int  // of node-1, the next ones for the others; 0: free ports
	etcdPort     int  // of the gateway; 0: none
	consolePort  int  // of the web page; 0: none
	consoleGiven bool // consolePort was chosen, so no other one will do
	logLevel     string
	secure       bool
	restore      string   // a backup; empty: none
	identities   []string // files with its private keys
}

// defaultNodes is the size of a new cluster.
const defaultNodes = 3

// Main runs "kvorum dev" with the arguments after "dev" until ctx ends or a
// signal to stop comes, and returns the exit code: 0 after a stop
// that was asked for, 1 for a failure, 2 for wrong usage.
func Main(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	opts, err := parse(args, stdout)
	if errors.Is(err, pflag.ErrHelp) {
		return svc.ExitOK
	}
	if err != nil {
		fmt.Fprintf(stderr, "kvorum dev: %v (try --help)\n", err)
		return svc.ExitUsage
	}
	ctx, stop := svc.UntilSignal(ctx, "kvorum dev", func(os.Signal) {})
	defer stop()
	if err := run(ctx, opts, stdout, stderr); err != nil {
		fmt.Fprintf(stderr, "kvorum dev: %v\n", dirowner.Explain(opts.dataDir, err))
		return svc.ExitFailure
	}
	return svc.ExitOK
}

// About is what the command does, for its help.
const About = "Runs a cluster on this machine until interrupted; data is kept.\n" +
	"A different --nodes resizes the cluster, even while another kvorum dev is running it."

// Flags are those of the command.
func Flags() *pflag.FlagSet { return new(options).flags() }

func (o *options) flags() *pflag.FlagSet {
	fs := pflag.NewFlagSet("kvorum dev", pflag.ContinueOnError)
	fs.SortFlags = false
	fs.IntVar(&o.nodes, "nodes", 0, "number of nodes: 1, 3, 5 or 7 for a new cluster, up to 7 for an existing one (default: the current number, or 3)")
	fs.StringVar(&o.dataDir, "data-dir", "data", "directory for data, logs, pid files and the secret")
	fs.IntVar(&o.fanouts, "fanouts", 1, "replicas of the watch fan-out, 0 to 3")
	fs.StringVar(&o.clientHost, "client-host", "127.0.0.1", "address to listen on for clients; 0.0.0.0 admits anyone who can reach this machine")
	fs.IntVar(&o.clientPort, "client-port", 4222, "client port of node-1; the other nodes use the following ports. 0: any free ports")
	fs.IntVar(&o.etcdPort, "etcd-port", 2379, "port of the etcd gateway; each node also serves etcd clients on a free port. 0 disables both")
	fs.IntVar(&o.consolePort, "console-port", consolePort, "loopback port of the web console; 0 disables it. By default, a free port is chosen if this one is in use")
	fs.StringVar(&o.logLevel, "log-level", "info", "minimum log level: debug, info, warn, error")
	fs.BoolVar(&o.secure, "secure", false, "enable TLS and authentication, permanently for this cluster; root's password is in the data directory")
	fs.StringVar(&o.restore, "restore", "", "create the cluster from this backup, written by kvorum snapshot save")
	fs.StringArrayVar(&o.identities, "identity", nil, "with --restore: decrypt the backup with the private keys in `FILE`; repeatable")
	return fs
}

func parse(args []string, stdout io.Writer) (options, error) {
	var o options
	fs := o.flags()
	fs.SetOutput(stdout)
	fs.Usage = func() {
		fmt.Fprint(stdout, input.WrapHelp("usage: kvorum dev [flags]\n\n"+About+"\n\n"+input.FormatFlags(fs), input.HelpWidth))
	}
	if err := input.ParseFlags(fs, args); err != nil {
		return o, err
	}
	o.consoleGiven = fs.Changed("console-port")
	switch {
	case fs.NArg() > 0:
		return o, fmt.Errorf("unexpected argument %q", fs.Arg(0))
	case fs.Changed("nodes") && (o.nodes < 1 || o.nodes > 7 || o.nodes%2 == 0 && !founded(o.dataDir)):
		return o, fmt.Errorf("--nodes %d: want 1, 3, 5 or 7 for a new cluster, and at most 7 for an existing one", o.nodes)
	case o.fanouts < 0 || o.fanouts > 3:
		return o, fmt.Errorf("--fanouts %d: want 0 to 3", o.fanouts)
	case net.ParseIP(o.clientHost) == nil:
		return o, fmt.Errorf("--client-host %q is not an IP address", o.clientHost)
	case o.clientPort < 0 || o.clientPort > 65535-7:
		return o, fmt.Errorf("--client-port %d is not a valid port", o.clientPort)
	case o.etcdPort < 0 || o.etcdPort > 65535:
		return o, fmt.Errorf("--etcd-port %d is not a valid port", o.etcdPort)
	case o.consolePort < 0 || o.consolePort > 65535:
		return o, fmt.Errorf("--console-port %d is not a valid port", o.consolePort)
	case len(o.identities) > 0 && o.restore == "":
		return o, errors.New("--identity requires --restore")
	}
	_, err := svc.NewLogger(io.Discard, o.logLevel)
	return o, err
}
