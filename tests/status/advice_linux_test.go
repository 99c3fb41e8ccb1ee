package status

import (
	"context"
	"crypto/rand"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

var quotedCommand = regexp.MustCompile("`kvorum ([^`]+)`")

// follow runs the first kvorum command that the output of status names.
func follow(t *testing.T, status string, flags ...string) {
	t.Helper()
	command := quotedCommand.FindStringSubmatch(status)
	if command == nil {
		t.Fatalf("status names no command:\n%s", status)
	}
	harness.Run(t, "kvorum", append(strings.Fields(command[1]), flags...)...)
}

func TestAdviceForAFullStore(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1, OwnUsers: true, NodeFlags: []string{"--quota-bytes", "4MiB"}})
	value, keys, cl := make([]byte, 500_000), 0, c.Client()
	c.Until("the store to be full", func(ctx context.Context) bool {
		must.In(t).Get(rand.Read(value))
		keys++
		_, err := cl.Put(ctx, fmt.Sprint("/old/", keys), value)
		return api.KindOf(err) == api.KindNoSpace
	})
	status, _ := await(t, `Degraded: node-1 reports no_space\.\n.*delete keys`, via(c))

	must.In(t).Get(cl.DeleteRange(t.Context(), client.Prefix("/old/")))
	follow(t, status, via(c))
	await(t, healthy, via(c))
	c.AwaitPut("a write after the advice", cl, "/new", value)
}

func TestAdviceForAnAlarmRaisedByHand(t *testing.T) {
	t.Parallel()
	etcdctl := must.In(t).Get(harness.EtcdProgram("etcdctl"))
	c := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1, Gateways: 1, OwnUsers: true})
	cl := c.Client()
	must.OK(t, cl.Call(t.Context(), api.SubjectMemberUpdate, &kvpb.MemberUpdateRequest{Id: 1, RaiseAlarm: true}, new(kvpb.MembersResponse)))
	await(t, "Degraded: the alarm no_space was raised by hand\\.\n.*`etcdctl alarm disarm`", via(c))

	must.OK(t, exec.CommandContext(t.Context(), etcdctl, "--endpoints", c.Etcd[0], "alarm", "disarm").Run())
	await(t, healthy, via(c))
	c.AwaitPut("a write after the advice", cl, "/new", nil)
}
