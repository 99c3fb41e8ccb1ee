package cluster

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// What a node is expected to do. Apart from the first two, each is a part of the message that it logs instead of serving.
const (
	serves        = "serves"
	hasNoLeader   = "has the alarm no_leader"
	awaitsEmpty   = "was restored from a backup, and is waiting for"
	awaitsFounder = "requires all initial members"
	awaitsLeader  = "waiting for the others to elect a leader"
	awaitsCluster = "waiting for a node in --join"
	awaitsJoining = "waiting to join the cluster"
)

// Three nodes start from every combination of current data, an empty disk, a restored backup and another restore of it. The nodes
// are interchangeable, and each restored node has a restore of its own, so ten rows cover all combinations. The nodes that were not
// restored have the three founders in --peers, or the other two nodes in --join.
func TestAtMostOneCluster(t *testing.T) {
	t.Parallel()
	for disks, want := range map[string]struct{ peers, join [3]string }{
		"current current current":    {[3]string{serves, serves, serves}, [3]string{serves, serves, serves}},
		"current current empty":      {[3]string{serves, serves, serves}, [3]string{serves, serves, serves}},
		"current empty empty":        {[3]string{hasNoLeader, awaitsLeader, awaitsLeader}, [3]string{hasNoLeader, awaitsJoining, awaitsJoining}},
		"empty empty empty":          {[3]string{serves, serves, serves}, [3]string{awaitsCluster, awaitsCluster, awaitsCluster}},
		"restored current current":   {[3]string{awaitsEmpty, serves, serves}, [3]string{awaitsEmpty, serves, serves}},
		"restored current empty":     {[3]string{awaitsEmpty, hasNoLeader, awaitsLeader}, [3]string{awaitsEmpty, hasNoLeader, awaitsJoining}},
		"restored empty empty":       {[3]string{serves, serves, serves}, [3]string{awaitsEmpty, awaitsCluster, awaitsCluster}},
		"restored restored current":  {[3]string{awaitsEmpty, awaitsEmpty, hasNoLeader}, [3]string{awaitsEmpty, awaitsEmpty, hasNoLeader}},
		"restored restored empty":    {[3]string{awaitsEmpty, awaitsEmpty, awaitsFounder}, [3]string{awaitsEmpty, awaitsEmpty, awaitsCluster}},
		"restored restored restored": {peers: [3]string{awaitsEmpty, awaitsEmpty, awaitsEmpty}}, // no node is left for --join
	} {
		for flag, want := range map[string][3]string{"--peers": want.peers, "--join": want.join} {
			if want[0] == "" {
				continue
			}
			t.Run(disks+" with "+flag, func(t *testing.T) {
				t.Parallel()
				expectOneCluster(t, startFromDisks(t, strings.Fields(disks), flag == "--join"), want)
			})
		}
	}
}

// startFromDisks creates a cluster, stops it, and starts its nodes from the given kinds of disks.
func startFromDisks(t *testing.T, disks []string, join bool) *harness.Cluster {
	t.Helper()
	c := harness.Start(t, harness.Options{OwnUsers: true})
	sameDigests(t, c)
	file := saveBackupOf(t, c)
	for _, p := range c.Nodes {
		p.Terminate()
	}
	for i, p := range c.Nodes {
		switch {
		case disks[i] == "restored": // a restore requires the node to be the first in --peers
			peers := strings.Split(p.Flag("--peers"), ",")
			p.Restore(file, "--peers", strings.Join(slices.Concat(peers[i:], peers[:i]), ","))
		case join:
			p.Without("--peers")
			p.With("--join", strings.Join(slices.Concat(c.URLs[:i], c.URLs[i+1:]), ","), "--advertise", "127.0.0.1")
		}
		if disks[i] == "empty" {
			p.LoseDisk()
		}
	}
	harness.StartAll(c.Nodes)
	return c
}

// expectOneCluster checks that the nodes that serve share one store, and that the others say why and acknowledge no write.
func expectOneCluster(t *testing.T, c *harness.Cluster, want [3]string) {
	t.Helper()
	var serving []*client.Client
	for i, p := range c.Nodes {
		switch want[i] {
		case serves:
			serving = append(serving, c.ClientOf(i))
			c.AwaitStatus(p.Name+" to be ready", serving[len(serving)-1], i, (*kvpb.StatusResponse).GetReady)
		case hasNoLeader:
			c.AwaitStatus(p.Name+" to report an alarm", c.ClientOf(i), i, func(s *kvpb.StatusResponse) bool {
				return slices.Contains(s.GetAlarms(), string(api.KindNoLeader))
			})
		default:
			p.AwaitLog(want[i])
		}
	}
	for i, p := range c.Nodes {
		if want[i] != serves && acknowledgesWrite(t, c.URLs[i]) {
			t.Errorf("%s has acknowledged a write", p.Name)
		}
	}
	for i, writer := range serving {
		c.AwaitPut("a write", writer, "/last", []byte{byte(i)})
		for _, reader := range serving {
			must.DeepEqual(t, must.In(t).Get(reader.Get(bounded(t), "/last")).Value, []byte{byte(i)})
		}
	}
}

// acknowledgesWrite gives a node that is expected to refuse a write a short time to accept it.
func acknowledgesWrite(t *testing.T, url string) bool {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	cl, err := client.Connect(ctx, url, client.GivenServersOnly())
	if err != nil {
		return false
	}
	defer cl.Close()
	return must.Err(cl.Put(ctx, "/refused", nil)) == nil
}

// A machine is gone, so the operator follows the advice of the restored node.
func TestRestoreWithoutAMachine(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{OwnUsers: true})
	file, first, second := saveBackupOf(t, c), c.Nodes[0], c.Nodes[1]
	harness.Wipe(c.Nodes...)
	first.Restore(file)
	harness.StartAll(c.Nodes[:2])
	first.AwaitLog("is waiting for node-3 (does not answer")
	second.Kill()

	flags := strings.Fields(awaitAdvice(c, first, "--peers"))
	first.Restore(append(flags, file)...)
	first.Restart(flags...)
	cl := c.ClientOf(0)
	must.In(t).Get(cl.Get(bounded(t), "/ready"))
	second.Without("--peers")
	second.Restart("--join", c.URLs[0])
	awaitVoters(t, c, cl, 2)

	// Later starts wait for nobody.
	first.Restart()
	c.AwaitPut("a write after a restart", cl, "/again", nil)
}

// The founder of a grown cluster has no other node in --peers that it could ask.
func TestRestoredFounderOfARunningCluster(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, Joiners: 2, OwnUsers: true})
	founder, joiners := c.Nodes[0], c.Nodes[1:]
	harness.StartAll(joiners)
	awaitVoters(t, c, c.ClientOf(0), 3)
	file := saveBackupOf(t, c)
	listOnlyItself(founder)
	founder.Restore(file)
	founder.Start()
	expectUsageError(t, founder, "other members of its former cluster still run")
	c.AwaitPut("a write to the running cluster", c.ClientOf(1), "/old", nil)

	harness.KillAll(joiners)
	founder.Start()
	c.AwaitPut("a write to the restored cluster", c.ClientOf(0), "/new", nil)
}

// With only itself in --peers, one of three founders gets another cluster id, so its former members cannot open a route to it.
func TestOneOfThreeFoundersRestoredAlone(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{OwnUsers: true})
	file, node := saveBackupOf(t, c), c.Nodes[0]
	listOnlyItself(node)
	node.Restore(file)
	node.Start()
	expectUsageError(t, node, "other members of its former cluster still run")
	c.AwaitPut("a write to the running cluster", c.ClientOf(1), "/old", nil)

	// A survivor of a lost majority does not keep a cluster with a new token from starting.
	c.Nodes[1].Kill()
	node.With("--cluster-token", "restored-1")
	node.Restore(file, "--cluster-token", "restored-1")
	node.Start()
	c.AwaitPut("a write to the restored cluster", c.ClientOf(0), "/new", nil)
}

// The cluster has been restored before, and another of its nodes is now restored alone, with the same token.
func TestRestoreWithTheTokenOfAnEarlierRestore(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Fanouts: 1, OwnUsers: true})
	file, node := saveBackupOf(t, c), c.Nodes[1]
	harness.Wipe(c.Nodes...)
	for _, p := range c.Nodes {
		p.With("--cluster-token", "restored-1")
	}
	c.Nodes[0].Restore(file, "--cluster-token", "restored-1")
	harness.StartAll(c.Nodes)
	c.Fanouts[0].Restart("--cluster-token", "restored-1")
	awaitVoters(t, c, c.ClientOf(0), 3)

	listOnlyItself(node)
	node.Restore(file, "--cluster-token", "restored-1")
	node.Start()
	expectUsageError(t, node, "other members of its former cluster still run")
	c.AwaitPut("a write to the running cluster", c.ClientOf(0), "/old", nil)

	// The fan-out still calls, and does not count.
	harness.KillAll(c.Nodes)
	node.Start()
	c.AwaitPut("a write to the restored cluster", c.ClientOf(1), "/new", nil)
}

// The other nodes in --peers are new and empty, and the former members are not listed there.
func TestRestoreWithNewMachinesBesideTheRunningCluster(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Joiners: 2, OwnUsers: true})
	file, node, former := saveBackupOf(t, c), c.Nodes[0], c.Nodes[1:3]
	restored := []*harness.Process{node, c.Nodes[3], c.Nodes[4]}
	var peers []string
	for _, p := range restored {
		peers = append(peers, p.Name+"="+p.Flag("--peer-listen"))
	}
	for _, p := range restored {
		listOnlyItself(p)
		p.With("--peers", strings.Join(peers, ","))
	}
	node.Restore(file)
	harness.StartAll(restored)
	expectUsageError(t, node, "other members of its former cluster still run")

	harness.KillAll(former)
	node.Start()
	c.AwaitPut("a write to the restored cluster", c.ClientOf(0), "/new", nil)
}

// An empty node has a member's name, and its own address in --peers. It may take over only after that member has stopped.
func TestEmptyNodeWithTheNameOfARunningMember(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{OwnUsers: true})
	member, ports := c.Nodes[1], harness.FreePorts(t, 3)
	second := harness.NewProcess(t, "second", filepath.Join(harness.Bin(), "kvorum-node"), member.Args()...)
	second.With("--data-dir", t.TempDir(), "--listen", ports[0], "--route-listen", ports[1], "--peer-listen", ports[2], "--metrics-listen", "127.0.0.1:0",
		"--peers", strings.Replace(member.Flag("--peers"), member.Flag("--peer-listen"), ports[2], 1))
	second.Start()
	second.AwaitLog("another process is running as node-2, at " + member.Flag("--peer-listen"))
	must.Equal(t, second.Wait(), 1)
	c.AwaitPut("a write through the member", c.ClientOf(1), "/kept", nil)

	member.Kill()
	second.Start()
	second.AwaitLog("caught up: this node takes part in elections again")
}

// Once a restored node has served, it starts like any other member.
func TestRestoredNodeWaitsOnlyOnce(t *testing.T) {
	t.Parallel()
	c := startFromDisks(t, []string{"restored", "empty", "empty"}, false)
	cl := c.ClientOf(0)
	awaitVoters(t, c, cl, 3)
	harness.KillAll(c.Nodes)
	harness.StartAll(c.Nodes[:2])
	c.AwaitPut("a write without node-3", cl, "/again", nil)
}

// The other members of a restored cluster have joined it, so they do not answer under the ids of initial members.
func TestSecondRestoreOfOneNode(t *testing.T) {
	t.Parallel()
	c := startFromDisks(t, []string{"restored", "empty", "empty"}, false)
	awaitVoters(t, c, c.ClientOf(0), 3)
	c.Nodes[0].Restore(saveBackupOf(t, c))
	c.Nodes[0].Start()
	c.Nodes[0].AwaitLog("node-2 (does not answer, and may be running with data)")
	expectOneCluster(t, c, [3]string{awaitsEmpty, serves, serves})
}

// A restored node refuses flags with which it could not ask the other members.
func TestRestoredNodeNeedsItsPeers(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{OwnUsers: true})
	file, node := saveBackupOf(t, c), c.Nodes[0]
	node.Restore(file)
	node.Without("--peers")
	node.Start()
	expectUsageError(t, node, "needs the --peers of the restore")

	// The node had joined the cluster, and is restored with its own settings.
	node.LoseDisk()
	restore := []string{"restore", file, "--name", node.Name, "--data-dir", node.Flag("--data-dir")}
	refused := harness.Command(t, "kvorum-node", restore...)
	refused.Env = append(refused.Environ(), "KVORUM_NODE_JOIN="+c.URLs[1])
	expectUsageError(t, harness.Background(t, refused), "set `peers = node-1=HOST:7000,")

	harness.Run(t, "kvorum-node", restore...) // it would fail if the refused restore had written data
	node.Restart("--join", c.URLs[1])
	expectUsageError(t, node, "--join names an existing one")
}

func expectUsageError(t *testing.T, p *harness.Process, message string) {
	t.Helper()
	p.AwaitLog(message)
	must.Equal(t, p.Wait(), 2)
}

// listOnlyItself gives a node the flags with which it founds a cluster alone.
func listOnlyItself(p *harness.Process) {
	p.Without("--join")
	p.Without("--advertise")
	p.With("--peers", p.Name+"="+p.Flag("--peer-listen"))
}

// A node never has both other members, and flags with which it would found another cluster.
func TestLoneFounderCannotFoundAgain(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, Joiners: 1, OwnUsers: true})
	founder, joiner, cl := c.Nodes[0], c.Nodes[1], c.ClientOf(0)
	listOnlyItself(founder)
	founder.Restart()
	c.AwaitPut("a write", cl, "/kept", nil)
	if _, err := cl.AddMember(bounded(t), &client.Member{PeerAddress: "127.0.0.1:1"}); api.KindOf(err) != api.KindBadRequest {
		t.Errorf("reserving a member: %v", err)
	}
	joiner.Start()
	joiner.AwaitLog("lists only itself")
	must.Equal(t, joiner.Wait(), 1)
	flags := awaitAdvice(c, joiner, "--join")
	must.Equal(t, flags, "--join "+c.URLs[1]+" --advertise 127.0.0.1 --peer-listen "+founder.Flag("--peer-listen"))

	founder.Without("--peers")
	founder.Restart(strings.Fields(flags)...)
	joiner.Start()
	awaitVoters(t, c, cl, 2)
	founder.Terminate()
	joiner.Kill()

	listOnlyItself(founder)
	founder.Start()
	expectUsageError(t, founder, "the cluster has other members")
	must.Equal(t, awaitAdvice(c, founder, "--join"), flags)

	founder.LoseDisk()
	founder.Without("--peers")
	founder.Restart(strings.Fields(flags)...)
	founder.AwaitLog(awaitsCluster)
	must.Equal(t, acknowledgesWrite(t, c.URLs[0]), false)
}
