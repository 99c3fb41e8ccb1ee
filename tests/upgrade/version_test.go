package upgrade

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/tests/harness"
)

// kvorum runs today's command line at a node, and returns all that it prints.
func kvorum(t *testing.T, url string, args ...string) (string, error) {
	args = append([]string{"--server", url, "--timeout", "1m"}, args...)
	out, err := exec.CommandContext(waittest.Context(t), filepath.Join(harness.Bin(), "kvorum"), args...).CombinedOutput()
	return string(out), err
}

// expectRefusal checks that a node tells stock clients, the operator and its log why it serves no clients.
func expectRefusal(t *testing.T, c *harness.Cluster, node int, reason string) {
	t.Helper()
	status := c.AwaitStatus("the reason", c.ClientOf(node), node, func(s *kvpb.StatusResponse) bool { return strings.Contains(s.GetStateReason(), reason) })
	must.Equal(t, status.Ready, false)
	nc := connect.NATS(t, c.URLs[node])
	for _, subject := range []string{api.SubjectPut + "a", api.SubjectGet + "a"} {
		if reply := must.In(t).Get(nc.Request(subject, nil, waittest.Timeout)); !strings.Contains(string(reply.Data), reason) {
			t.Errorf("%s: %v %s", subject, reply.Header, reply.Data)
		}
	}
	if out, _ := kvorum(t, c.URLs[node], "status"); !strings.Contains(strings.Join(strings.Fields(out), " "), reason) {
		t.Errorf("the status is:\n%s", out)
	}
	c.Nodes[node].AwaitLog(reason)
}

func removeThirdNode(t *testing.T, c *harness.Cluster) {
	t.Helper()
	if out, err := kvorum(t, c.URLs[0], "member", "remove", c.Nodes[2].Name); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// Its first requests would otherwise meet the faults that later cluster versions have fixed.
func TestNewClusterServesOnlyAtTheNewestVersion(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{OwnUsers: true})
	harness.Wipe(c.Nodes...)
	harness.StartAll(c.Nodes)
	nc := connect.NATS(t, c.URLs[0], nats.RetryOnFailedConnect(true), nats.ReconnectWait(time.Millisecond), nats.MaxReconnects(-1))
	addition := &nats.Msg{Subject: api.SubjectPut + "n", Header: nats.Header{api.HeaderAdd: {"1"}}} // needs version 10
	for ctx := waittest.Context(t); ; {
		reply, err := nc.RequestMsg(addition, 100*time.Millisecond)
		if err != nil || reply.Header.Get(api.HeaderError) == string(api.KindNoLeader) {
			must.OK(t, ctx.Err())
			continue
		}
		if reply.Header.Get(api.HeaderError) != "" {
			t.Fatalf("the first reply of a leader is %v %s", reply.Header, reply.Data)
		}
		return
	}
}

const tooOld = "serves clients only from version 10"

// A rolling upgrade from 0.9.0 stops at its first node. The others keep serving, and the node can go back.
func TestRollingUpgradeFromAnOlderVersionStops(t *testing.T) {
	released := harness.OldRelease(t, 9)
	c := harness.StartFrom(t, released, harness.Options{OwnUsers: true})
	c.AwaitVersion(len(c.Nodes), 9)
	c.AwaitPut("a write", c.Client(), "/before", []byte("kept"))
	harness.RestartFrom(harness.Bin(), c.Nodes[0])
	expectRefusal(t, c, 0, tooOld)
	c.AwaitPut("a write to the others", c.ClientOf(1), "/meanwhile", nil)
	for _, programs := range []string{released, harness.PreviousRelease(t)} {
		harness.RestartFrom(programs, c.Nodes[0])
		c.AwaitStatus("the node to serve", c.ClientOf(0), 0, (*kvpb.StatusResponse).GetReady)
	}
}

// After a full stop, one member is lost for good. The data can be saved, also without a majority, and is served once that member is removed.
func TestOldDataOpensWithoutALostMember(t *testing.T) {
	for version, released := range map[uint64]string{0: harness.OldRelease(t, 1), 9: harness.OldRelease(t, 9)} {
		c := harness.StartFrom(t, released, harness.Options{OwnUsers: true})
		if version > 0 {
			c.AwaitVersion(len(c.Nodes), version)
		}
		c.AwaitPut("a write", c.Client(), "/before", []byte("kept"))
		upgradeMajority(c)
		expectRefusal(t, c, 0, tooOld)
		c.Nodes[1].Terminate()
		if out, err := kvorum(t, c.URLs[0], "snapshot", "save", "--serializable", filepath.Join(t.TempDir(), "saved")); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		c.Nodes[1].Start()
		removeThirdNode(t, c)
		must.Equal(t, string(must.In(t).Get(c.ClientOf(0).Get(waittest.Context(t), "/before")).Value), "kept")
	}
}
