package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/internal/system/dirowner"
	"github.com/kvorum/kvorum/services/node/internal/bootstrap"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

// bumpMax is the largest value of --bump-revision. It keeps revisions far from overflowing.
const bumpMax = 1 << 60

// errUnfinished means that the directory holds a partial restore.
var errUnfinished = errors.New("restoring a backup into the data directory did not finish: run `kvorum-node restore` again")

// restoreMain makes the data directory of a node from a backup. The node is not running.
func restoreMain(ctx context.Context, args []string) error {
	r, err := readRestoreFlags(args)
	if err != nil {
		return err
	}
	if r.DryRun {
		signal.Ignore(syscall.SIGPIPE) // a dry run must remove its data even if its output is closed
	}
	begun := time.Now()
	done, err := r.Run(ctx)
	if errors.Is(err, backup.ErrInexact) {
		return fmt.Errorf("%w; --approximate accepts a nearby state", err)
	} else if err != nil {
		return dirowner.Explain(r.DataDir, err)
	}
	if r.DryRun {
		fmt.Printf("verified: %d keys as of revision %d (%s) were restored in %.1f s, and equal the backup\n",
			done.Keys, done.Revision, done.Time.UTC().Format(time.RFC3339), time.Since(begun).Seconds())
		return nil
	}
	fmt.Printf("restored %d keys as of revision %d in %.1f s; the cluster goes on with revision %d\n",
		done.Keys, done.Revision, time.Since(begun).Seconds(), done.Next)
	if !done.Clock.IsZero() {
		fmt.Printf("That revision was taken from this machine's clock, which read %s.\n", done.Clock.UTC().Format(time.RFC3339))
	}
	fmt.Printf("Start %s with the same --name, --peers and --cluster-token. It waits for any other nodes in --peers to start without data.\n", r.Peers[0].Name)
	return nil
}

func readRestoreFlags(args []string) (r bootstrap.Restore, err error) {
	var name string
	fs := svc.Flags("kvorum-node restore")
	fs.StringVar(&name, "name", "", "name of the node to restore (default: the host name)")
	fs.StringVar(&r.DataDir, "data-dir", "", "its data directory, which must be empty")
	peers := fs.String("peers", "", "the node's --peers, in which it must be listed first")
	fs.StringVar(&r.Token, "cluster-token", "", "the node's --cluster-token")
	fs.Int64Var(&r.Bump, "bump-revision", bootstrap.BumpByClock, "amount to add to the backup's revision; -1 takes the revision from the clock, so that it exceeds any that clients have seen; use 0 only if all writers had stopped before the backup")
	until := fs.String("until", "", "restore the state of an earlier moment: a revision, or a time such as "+input.MomentForms+" (default: the end of the backup)")
	approximate := fs.Bool("approximate", false, "with --until: accept a nearby state if the backup, written by an older release, cannot reproduce the exact one")
	fs.StringArrayVar(&r.Identities, "identity", nil, "decrypt the backup with the private keys in this file, from age-keygen; repeatable")
	fs.BoolVar(&r.DryRun, "dry-run", false, "restore into a temporary directory below --data-dir or its nearest existing parent, compare every key with the backup, and remove it")
	nodeFlags := svc.FlagsOf(Main)
	if r.Backup, err = svc.ParseCommand(nodeFlags, fs, args, "BACKUP"); err != nil {
		return r, err
	}
	name = cmp.Or(name, defaultName(r.DataDir))
	if r.Peers, err = ParsePeers(*peers); err != nil {
		return r, svc.Usagef("%v", err)
	}
	if r.Until, err = parseUntil(*until, *approximate); err != nil {
		return r, svc.Usagef("%v", err)
	}
	if len(r.Peers) == 0 && !r.DryRun && nodeFlags.Lookup("join").Value.String() != "" {
		return r, svc.Usagef("the settings have join but no peers, and a restore creates a new cluster: nothing was changed. "+
			"On every node, remove join and replaces, and set `peers = %[1]s=HOST:%[2]s,OTHER-NODE=HOST:%[2]s,...` with all nodes, and this one first. "+
			"Then restore again. If the other machines are gone, %[3]s", name, cluster.DefaultPeerPort,
			bootstrap.AloneAdvice(Peer{Name: name, Address: "HOST:" + cluster.DefaultPeerPort}))
	}
	if err := checkRestore(&r, name); err != nil {
		return r, svc.Usagef("%v", err)
	}
	if !r.DryRun {
		warnOfCopiedSettings(nodeFlags, r.Peers[0])
	}
	return r, nil
}

// warnOfCopiedSettings warns of node settings that a restore ignores, but that may keep the other nodes from finding the restored
// node. Such settings typically come from the configuration file of a node that had joined the lost cluster. They cause only a
// warning, because each of them can also be correct.
func warnOfCopiedSettings(nodeFlags *pflag.FlagSet, self Peer) {
	setting := func(name string) string { return nodeFlags.Lookup(name).Value.String() }
	if setting("join") != "" || setting("replaces") != "" {
		slog.Warn("the settings have join or replaces, but a restore creates a new cluster: " +
			"remove both on every node, and list all nodes in peers, with this one first")
	}
	advertise := setting("advertise")
	host, _, _ := net.SplitHostPort(self.Address) // empty without --peers
	if advertise != host && cluster.IsForeignIP(advertise) {
		slog.Warn("advertise is not an address of this machine: unless it is forwarded here, "+
			"the other nodes cannot join; correct or remove it before you start this node", "advertise", advertise)
	}
}

// parseUntil parses the value of --until. It prints a local or relative time as an absolute time with its zone.
func parseUntil(s string, approximate bool) (backup.Until, error) {
	if s == "" && approximate {
		return backup.Until{}, errors.New("--approximate requires --until")
	} else if s == "" {
		return backup.Until{}, nil
	}
	m, err := input.ParseMoment(s, time.Now())
	if err != nil {
		return backup.Until{}, fmt.Errorf("--until %w", err)
	}
	if m.Implied {
		fmt.Fprintf(os.Stderr, "--until %q is %s\n", s, m)
	}
	return backup.Until{Revision: m.Revision, Time: m.Time, Earliest: m.Start, Approximate: approximate}, nil
}

func checkRestore(r *bootstrap.Restore, name string) error {
	if r.DataDir == "" {
		return errors.New("--data-dir is missing: specify the node's data directory")
	}
	if len(r.Peers) == 0 {
		r.Peers = []Peer{{Name: name}}
	}
	if err := (&Config{Name: name, Peers: r.Peers}).checkPeers(); err != nil {
		return err
	}
	if r.Bump < bootstrap.BumpByClock || r.Bump > bumpMax {
		return fmt.Errorf("--bump-revision %d: it must be from 0 to %d, or -1 for the clock", r.Bump, int64(bumpMax))
	}
	switch i := slices.IndexFunc(r.Peers, func(p Peer) bool { return p.Name == name }); {
	case i < 0:
		return fmt.Errorf("--peers does not list this node, %s", name)
	case i > 0:
		return fmt.Errorf("a backup is restored on one node only, the first in --peers, which is %[1]s: start %[2]s with an empty data directory, "+
			"and it copies the data from %[1]s. If %[1]s is gone, %[3]s", r.Peers[0].Name, name, bootstrap.AloneAdvice(r.Peers[i]))
	}
	return nil
}
