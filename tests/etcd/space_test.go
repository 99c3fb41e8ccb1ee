package etcd

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/tests/harness"
)

// onSingleNodes runs a test against one member of etcd and one node, with a quota unless that is "0".
func onSingleNodes(t *testing.T, quota string, test func(*testing.T, *server)) {
	t.Run("etcd", func(t *testing.T) {
		ports := harness.FreePorts(t, 2)
		startMember(t, "etcd", t.TempDir(), ports[0], ports[1], "--initial-cluster", "default=http://"+ports[0], "--quota-backend-bytes", quota)
		s := &server{name: "etcd", real: true, endpoint: ports[1]}
		s.findLeader(t, ports[1:])
		s.connect(t)
		test(t, s)
	})
	t.Run("kvorum", func(t *testing.T) {
		c := harness.Start(t, harness.Options{Nodes: 1, Gateways: 1, Inside: *inside, OwnUsers: true, NodeFlags: []string{"--quota-bytes", quota}})
		s := &server{name: "kvorum", endpoint: c.Etcd[0]}
		s.connect(t)
		test(t, s)
	})
}

func deleteAndCompact(t *testing.T, c *clientv3.Client) {
	ctx := waittest.Context(t)
	deleted := must.In(t).Get(c.Delete(ctx, "k", clientv3.WithPrefix()))
	must.In(t).Get(c.Compact(ctx, deleted.Header.Revision, clientv3.WithCompactPhysical()))
}

// etcd-defrag decides by the difference between the two sizes.
func TestSizeInUse(t *testing.T) {
	onSingleNodes(t, "0", func(t *testing.T, s *server) {
		ctx, value := waittest.Context(t), strings.Repeat("v", 256<<10)
		const keys, much = 96, 8 << 20
		for i := range keys {
			must.In(t).Get(s.client.Put(ctx, fmt.Sprint("k", i), value))
		}
		unused := func() int64 {
			must.In(t).Get(s.client.Put(ctx, "k", "")) // etcd counts its free pages when it commits
			status := must.In(t).Get(s.client.Status(ctx, s.endpoint))
			return status.DbSize - status.DbSizeInUse
		}
		must.In(t).Get(s.client.Compact(ctx, keys))
		if n := unused(); n > much && !s.real { // etcd's count depends on its batches
			t.Errorf("%d bytes are unused before the delete", n)
		}
		must.In(t).Get(s.client.Delete(ctx, "k", clientv3.WithPrefix()))
		unused()
		deleteAndCompact(t, s.client)
		waittest.Until(t, "unused space", func() bool { return unused() > much })
		must.In(t).Get(s.client.Defragment(ctx, s.endpoint))
		waittest.Until(t, "no unused space", func() bool { return unused() < much/8 })
	})
}

// The steps of etcd's guide to a full database: list the alarm, make room, and disarm it.
func TestDisarmAfterMakingRoom(t *testing.T) {
	onSingleNodes(t, "2000000", func(t *testing.T, s *server) {
		ctx, value := waittest.Context(t), strings.Repeat("v", 50_000)
		var alarms []*pb.AlarmMember
		for i := 0; len(alarms) == 0; i++ {
			if _, err := s.client.Put(ctx, fmt.Sprint("k", i), value); !errors.Is(err, rpctypes.ErrNoSpace) {
				must.OK(t, err)
			}
			alarms = must.In(t).Get(s.client.AlarmList(ctx)).Alarms
		}
		must.In(t).Get(s.client.Delete(ctx, "k1", clientv3.WithRange("l")))
		deleteAndCompact(t, s.client)
		must.In(t).Get(s.client.Defragment(ctx, s.endpoint))
		disarm := func() int {
			return len(must.In(t).Get(s.client.AlarmDisarm(ctx, (*clientv3.AlarmMember)(alarms[0]))).Alarms)
		}
		waittest.Until(t, "the disarmed alarm", func() bool { return disarm() == 1 })
		if n := disarm() + len(must.In(t).Get(s.client.AlarmList(ctx)).Alarms); n != 0 {
			t.Errorf("%d alarms remain", n)
		}
	})
}
