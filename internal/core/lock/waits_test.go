package lock_test

import (
	"fmt"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/lock"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// leader serves contenders by hand, on a real store.
type leader struct {
	*testing.T
	*lock.Waits
	machine *mvcc.Machine
	index   uint64
	last    lock.Effects // of the last settle
}

func newLeader(t *testing.T) *leader {
	m, err := mvcc.Open(memstore.New(nil).State(), 0)
	must.OK(t, err)
	l := &leader{T: t, Waits: lock.NewWaits(), machine: m}
	l.Lead(replica.Role{Leading: true, Term: 1})
	return l
}

// apply applies a command, and gives its events to the waits.
func (l *leader) apply(data []byte) mvcc.Result {
	l.Helper()
	c := &command.Command{}
	must.OK(l, proto.Unmarshal(data, c))
	l.index++
	applied, err := l.machine.Apply([]mvcc.Entry{{Index: l.index, Term: 1, Commands: []*command.Command{c}}})
	must.OK(l, err)
	for _, e := range applied.Events {
		if lock.Concerns(e) {
			l.Event(e)
		}
	}
	return applied.Results[0][0]
}

// revoke ends a lease.
func (l *leader) revoke(id int64) {
	l.Helper()
	data, err := command.Encode(&command.Command{Op: &command.Command_LeaseRevoke{LeaseRevoke: &kvpb.LeaseRevokeRequest{Id: id}}}, "", "")
	must.OK(l, err)
	if res := l.apply(data); res.Err != nil {
		l.Fatal(res.Err)
	}
}

// contend has a request wait so long, which is granted a lease.
func (l *leader) contend(msgID string, lease, wait int64) *lock.Wait {
	l.Helper()
	ask := &kvpb.LockRequest{Name: []byte("job"), Lease: lease, TtlMillis: 5000, WaitMillis: wait}
	c, err := lock.NewClaim(ask, msgID, "", "", l.machine.Published().Roster)
	must.OK(l, err)
	for data := c.Command(); data != nil; data = c.Command() {
		must.OK(l, c.Applied(l.apply(data)))
	}
	w := c.Wait(1, wait, c)
	l.Add(w, 0)
	return w
}

// settle tells how waits ended, each with its lease.
func (l *leader) settle() (answered []string) {
	l.Helper()
	must.OK(l, l.Settle(l.machine.Published()))
	l.last = l.Effects()
	for _, w := range l.last.Ended {
		resp, again, err := w.Tag.(*lock.Claim).Answer(l.machine.Published(), w.First)
		if err != nil {
			answered = append(answered, fmt.Sprintf("%d %s", w.Lease, api.KindOf(err)))
			continue
		}
		answered = append(answered, fmt.Sprintf("%d held %t ahead %d again %t", resp.Lease, resp.Held, resp.Ahead, again))
	}
	for _, f := range l.last.Failed {
		answered = append(answered, fmt.Sprintf("%d %s", f.Lease, api.KindOf(f.Err)))
	}
	return answered
}

func (l *leader) want(what string, want ...string) {
	l.Helper()
	if got := l.settle(); !slices.Equal(got, want) {
		l.Errorf("%s: %q, want %q", what, got, want)
	}
}

// A lease that was granted for a request is kept for as long as the request waits.
func TestTurns(t *testing.T) {
	l := newLeader(t)
	l.contend("a", 1, 1000)
	l.want("alone", "1 held true ahead 0 again false")
	b := l.contend("b", 2, 1000)
	l.want("behind another")
	if !slices.Equal(l.last.Keep, []int64{2}) || !slices.Equal(l.last.Begun, []*lock.Wait{b}) {
		t.Errorf("effects of a wait: %+v", l.last)
	}
	l.contend("c", 3, 0)
	l.want("without patience", "3 held false ahead 2 again false")
	l.revoke(1)
	l.want("after a release", "2 held true ahead 0 again false")
	if !slices.Equal(l.last.Release, []int64{2}) {
		t.Errorf("effects of a turn: %+v", l.last)
	}
}

// Asking again with the same message id leads to the same place.
func TestClaimAgain(t *testing.T) {
	l := newLeader(t)
	l.contend("a", 1, 1000)
	l.want("the first", "1 held true ahead 0 again false")
	w := l.contend("b", lock.LeaseFor("b"), 1000)
	l.settle()
	l.Over(w)
	l.want("out of time", fmt.Sprintf("%d held false ahead 1 again false", w.Lease))
	l.Over(w)
	l.want("out of time twice")
	if again := l.contend("b", lock.LeaseFor("b"), 1000); again.Fence != w.Fence || again.Lease != w.Lease {
		t.Errorf("%+v, at first %+v", again.Waiter, w.Waiter)
	}
	l.settle()
	l.revoke(1)
	l.want("its turn", fmt.Sprintf("%d held true ahead 0 again true", w.Lease))
}

// A contender whose lease ends while it waits is told so, also between its turn and
// the answer.
func TestClaimLost(t *testing.T) {
	l := newLeader(t)
	l.contend("a", 1, 1000)
	l.settle()
	l.contend("b", 2, 1000)
	l.settle()
	l.revoke(2)
	l.want("while it waits", "2 lease_not_found")
	c := l.contend("c", 3, 1000)
	l.settle()
	l.revoke(1)
	if got := l.settle(); len(got) != 1 || !c.First {
		t.Fatalf("its turn: %q", got)
	}
	l.revoke(3)
	if _, _, err := c.Tag.(*lock.Claim).Answer(l.machine.Published(), true); api.KindOf(err) != api.KindLeaseNotFound {
		t.Errorf("after its turn: %v", err)
	}
}

// A wait whose time is over after an event has decided it, but before that was worked off,
// ends once, as it was decided.
func TestDecidedAndOver(t *testing.T) {
	l := newLeader(t)
	l.contend("a", 1, 1000)
	b := l.contend("b", 2, 1000)
	l.settle()
	l.revoke(2)
	l.Over(b)
	l.want("lost and out of time", "2 lease_not_found")
	l.want("nothing is left")
}

// Nobody waits under a leadership that has ended.
func TestWaitsOfAnotherTerm(t *testing.T) {
	l := newLeader(t)
	for i, id := range []string{"a", "b", "c"} {
		l.contend(id, int64(i+1), 1000)
	}
	l.settle()
	l.Lead(replica.Role{Leading: true, Term: 1})
	l.want("the same leadership")
	l.Lead(replica.Role{Term: 2})
	l.want("another leads", "2 unavailable", "3 unavailable")
	if !slices.Equal(l.last.Release, []int64{2, 3}) {
		t.Errorf("released %v", l.last.Release)
	}
	l.contend("d", 4, 1000)
	l.want("too late", "4 unavailable")
}
