package lock_test

import (
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/lock"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/lockkey"
)

func (l *leader) run(c *command.Command) {
	l.Helper()
	if res := l.apply(must.In(l).Get(command.Encode(c, "", ""))); res.Err != nil {
		l.Fatal(res.Err)
	}
}

// raiseTo raises the cluster version to that of a capability, plus an offset.
func (l *leader) raiseTo(c capability.Capability, offset int) {
	l.Helper()
	ready := &command.Roster{Members: []*command.Member{{Id: 1}}, Voters: []uint64{1}}
	for r := l.machine.Published().Roster; int(r.GetVersion()) < int(c)+offset; r = l.machine.Published().Roster {
		l.run(&command.Command{Op: &command.Command_Change{Change: must.In(l).Get(roster.NextVersion(r, ready))}})
	}
}

func (l *leader) grant(id int64) {
	l.Helper()
	l.run(&command.Command{Op: &command.Command_LeaseGrant{LeaseGrant: &kvpb.LeaseGrantRequest{Id: id, TtlMillis: 5000}}})
}

func (l *leader) put(key string, lease int64) {
	l.Helper()
	l.run(&command.Command{Op: &command.Command_Put{Put: &kvpb.PutRequest{Key: []byte(key), Lease: lease}}})
}

// join returns the error of a request for the lock "job" with an existing lease.
func (l *leader) join(msgID string, lease int64) error {
	c := must.In(l).Get(lock.NewClaim(&kvpb.LockRequest{Name: []byte("job"), Lease: lease}, msgID, "", "", l.machine.Published().Roster))
	return c.Applied(l.apply(c.Command()))
}

func TestLockIsRefusedBesideASemaphore(t *testing.T) {
	l := newLeader(t)
	l.raiseTo(capability.LockKinds, 0)
	l.grant(1)
	l.grant(2)
	l.put(string(lock.Key([]byte(lockkey.SemaphoreQueue("job")), 1)), 1)
	before := l.machine.Published().Revision
	must.Equal(t, fmt.Sprint(l.join("a", 2)), lockkey.ErrSemaphore("job").Error())
	must.Equal(t, l.machine.Published().Revision, before)
	l.revoke(1)
	must.OK(t, l.join("b", 2))
}

func TestWaiterKeepsItsPlaceWhenTheVersionRises(t *testing.T) {
	l := newLeader(t)
	l.raiseTo(capability.LockKinds, -1)
	l.grant(9)
	l.put(string(lock.Key([]byte(lockkey.SemaphoreQueue("job")), 9)), 9)
	l.contend("a", 1, 0)
	l.contend("b", 2, 0)
	l.want("below the version", "1 held true ahead 0 again false", "2 held false ahead 1 again false")
	l.raiseTo(capability.LockKinds, 0)
	l.contend("b", 2, 0)
	l.want("the same request", "2 held false ahead 1 again true")
	must.Equal(t, api.KindOf(l.join("forgotten", 2)), api.KindAlreadyHeld)
}

func TestHolderWithAShortLeaseID(t *testing.T) {
	for _, id := range []int64{0x1234, -0x1234} {
		key := fmt.Sprintf("job/%x", id)
		for name, leave := range map[string]func(*leader){
			"revoked":  func(l *leader) { l.revoke(id) },
			"detached": func(l *leader) { l.put(key, 0) },
		} {
			t.Run(key+" "+name, func(t *testing.T) {
				l := newLeader(t)
				l.raiseTo(capability.ShortLeaseIDs, -1)
				l.grant(id)
				l.put(key, id)
				l.put("job/12", 0) // an ordinary key
				l.contend("a", 1, 0)
				l.want("below the version", "1 held true ahead 0 again false")
				l.revoke(1)
				l.raiseTo(capability.ShortLeaseIDs, 0)
				l.contend("b", 2, 1000)
				l.want("behind the holder")
				l.put(key, id)
				l.want("after the holder's new value")
				leave(l)
				l.want("after the holder", "2 held true ahead 0 again false")
			})
		}
	}
}
