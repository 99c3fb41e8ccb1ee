package limits

import (
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/services/node/wire"
)

// admitter admits requests to the pools of one node. The user "1" is root.
type admitter struct{ *Admission }

func (a admitter) admit(user, subject, body string) (*Ticket, error) {
	t := a.Ticket()
	t.SetSender(fair.Named(user))
	return &t, t.Admit(Request{Op: wire.Find(subject), Body: []byte(body)}, func() bool { return user == "1" })
}

// flood admits requests until one is refused.
func (a admitter) flood(t *testing.T, principal, subject, body string) (all []*Ticket) {
	t.Helper()
	for {
		r, err := a.admit(principal, subject, body)
		if err != nil {
			if api.KindOf(err) != api.KindOverloaded {
				t.Fatal(err)
			}
			return all
		}
		all = append(all, r)
	}
}

func TestFloodLeavesRoomForOthers(t *testing.T) {
	for _, subject := range []string{api.SubjectPut + "k", api.SubjectGet + "k", api.SubjectBatchLeader} {
		a := admitter{NewAdmission()}
		flood := a.flood(t, "2", subject, strings.Repeat("x", 10_000))
		pool, last := flood[0].pool, flood[len(flood)-1]
		if pool.Used() < writeBytesShare-last.bytes || last.Priority() != replica.Bulk {
			t.Errorf("%s: a lone sender gets %d bytes, and priority %d", subject, pool.Used(), last.Priority())
		}
		other, err := a.admit("3", subject, "")
		if err != nil || other.Priority() != replica.Light {
			t.Fatalf("%s: another sender gets %v, and priority %d", subject, err, other.Priority())
		}
		for _, r := range append(flood, other, other) {
			r.leave()
		}
		if pool.Used() != 0 {
			t.Errorf("%s: %d bytes were not released", subject, pool.Used())
		}
	}
}

// Whatever bulk traffic takes, even that of the same user, some requests are still admitted.
func TestReservedCapacity(t *testing.T) {
	a, put := admitter{NewAdmission()}, api.SubjectPut+"k"
	for user := range 50 {
		a.flood(t, strconv.Itoa(2+user), put, "")
	}
	for _, c := range [][2]string{{api.SubjectUnlock + "l", ""}, {api.SubjectLeaseRevoke, ""}, {api.SubjectMemberList, ""}, {api.SubjectDeleteRange, "\n\x12l/00000000000000ab"}} {
		if r, err := a.admit("2", c[0], c[1]); err != nil || r.Priority() != replica.Urgent {
			t.Errorf("%s: %v, priority %d", c[0], err, r.Priority())
		}
	}
	a.flood(t, "2", api.SubjectLeaseRevoke, "")
	if r, err := a.admit("2", api.SubjectLeaseKeepAlive, ""); err != nil || r.Priority() != replica.Urgent {
		t.Errorf("a renewal: %v, priority %d", err, r.Priority())
	}
	for principal, admitted := range map[string]bool{"1": true, "99": false} {
		if _, err := a.admit(principal, put, ""); (err == nil) != admitted {
			t.Errorf("a put of %s: %v", principal, err)
		}
	}
}

// Earlier releases let one client wait for so many locks.
func TestLoneSenderKeepsItsWaits(t *testing.T) {
	waits := NewAdmission().waits
	for i := range 16_384 {
		if _, ok := waits.Take(fair.Named("app"), requestBytes); !ok {
			t.Fatalf("refused after %d", i)
		}
	}
}

// Delayed refusals slow down their sender, and leave the pool to the others.
func TestPenaltyHoldsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, value := admitter{NewAdmission()}, strings.Repeat("x", 1<<20)
		for refused := 0; ; refused++ {
			r, err := a.admit("7", api.SubjectPut+"a", value)
			if err != nil {
				break
			}
			if refused > writeBytesShare>>20 {
				t.Fatal("a sender that does not wait for its refusals is not slowed down")
			}
			r.Penalize()
			r.Release()
			r.AfterPenalty(time.Hour, func() {})
		}
		if used := a.WriteBytes(); used != 0 {
			t.Errorf("the delayed refusals hold %d bytes of the pool", used)
		}
		must.In(t).Get(a.admit("8", api.SubjectPut+"a", value))
		must.In(t).Get(a.admit("7", api.SubjectGet+"a", ""))
		time.Sleep(2 * time.Second) // virtual
		must.In(t).Get(a.admit("7", api.SubjectPut+"a", value))
	})
}

func TestPenaltyGrowsWithTheSendersWrites(t *testing.T) {
	for name, c := range map[string]struct {
		own        int64
		left, want time.Duration
	}{
		"in proportion":               {refusedBytesPerSecond / 4, time.Hour, time.Second / 4},
		"at most a second":            {writeBytesShare, time.Hour, time.Second},
		"within the client's timeout": {writeBytesShare, time.Second, time.Second / 2},
	} {
		synctest.Test(t, func(t *testing.T) { // with virtual time
			began, sent := time.Now(), make(chan struct{})
			r := Ticket{control: NewAdmission(), own: c.own, bytes: requestBytes}
			r.Penalize()
			r.AfterPenalty(c.left, func() { close(sent) })
			<-sent
			if time.Since(began) != c.want {
				t.Errorf("%s: %v, want %v", name, time.Since(began), c.want)
			}
		})
	}
}
