package member

import (
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// newTicking returns a leader of the newest cluster version.
func newTicking(t *testing.T) *solo {
	s := newSolo(t, 1)
	s.lead()
	founders := &command.Roster{Version: 1, Members: []*command.Member{{Id: 1, Name: "a"}}, Voters: []uint64{1}}
	for r := s.machine.Published().Roster; r.Version < roster.Version; r = s.machine.Published().Roster {
		raise, err := roster.NextVersion(r, founders)
		s.must(err)
		s.propose("raise", &command.Command{Op: &command.Command_Change{Change: raise}})
		s.settle()
	}
	return s
}

func (s *solo) pass(millis int64) {
	for end := s.now + millis*millisecond; s.now < end; {
		s.step(100)
		s.write()
		s.apply()
	}
}

// crash restarts the member after a minute.
func (s *solo) crash() {
	s.store, s.now = s.store.Restart(), s.now+60_000*millisecond
	s.start()
	s.lead()
}

func (s *solo) renew(id int64) {
	s.in.Calls = append(s.in.Calls, func() { s.member.Renew([]int64{id}, s.now, replica.Read{Deadline: s.now + 1e10, Tag: "renewal"}) })
	s.told = nil
	s.step(1)
}

func (s *solo) acknowledged() bool {
	return slices.ContainsFunc(s.told, func(told string) bool { return strings.HasPrefix(told, "read renewal") })
}

// Each restart delays an expiry by the outage and a few seconds.
func TestTimersContinue(t *testing.T) {
	s := newTicking(t)
	s.propose("long", grant(1, 100_000))
	s.propose("short", grant(2, 60_000))
	s.propose("key", &command.Command{Op: &command.Command_Put{Put: &kvpb.PutRequest{Key: []byte("k"), TtlMillis: 70_000}}})
	const restarts, between = 3, 20_000
	for range restarts {
		s.pass(between)
		s.crash()
	}
	const earliest, late = 100_000 - restarts*between, 3000 + restarts*2000
	if _, left, _ := s.member.Leases.Left(1); left < earliest || left > earliest+late {
		t.Errorf("the long lease has %d ms left", left)
	}
	if _, left, _ := s.member.Leases.Left(2); left != 60_000 {
		t.Errorf("the short lease has %d ms left", left)
	}
	s.pass(9800)
	if s.machine.Published().Keys() != 1 {
		t.Error("the key has expired early")
	}
	s.pass(late + 400)
	if s.machine.Published().Keys() != 0 {
		t.Error("the key has not expired")
	}
	s.pass(earliest - late - 12_000)
	s.crash()
	if _, left, _ := s.member.Leases.Left(1); left < 5000 {
		t.Errorf("its holder has %d ms to reconnect", left)
	}
}

func TestRenewalIsRecordedFirst(t *testing.T) {
	s := newTicking(t)
	s.propose("long", grant(1, 100_000))
	s.pass(90_000)
	s.settle()
	for range 2 { // the second one must not rely on the first
		s.renew(1)
		if s.acknowledged() {
			t.Fatal("a renewal is acknowledged before it is recorded")
		}
	}
	s.settle()
	if !s.acknowledged() {
		t.Fatalf("the renewal is not acknowledged: %q", s.told)
	}
	s.renew(1)
	if !s.acknowledged() || len(s.log) > 0 {
		t.Error("another renewal before the next tick needs the log")
	}
	if n := s.machine.Published().Renewals; n != 2 {
		t.Errorf("%d renewals are counted", n)
	}
	s.propose("put", put("k"))
	s.settle()
	if s.machine.Published().Renewals != 0 {
		t.Error("renewals before the last revision are counted")
	}
	s.crash()
	if _, left, _ := s.member.Leases.Left(1); left != 100_000 {
		t.Errorf("%d ms are left", left)
	}
}

// The old time to live of a key runs out while the longer one of its bucket is being committed.
func TestExpiryYieldsToLongerTTL(t *testing.T) {
	s := newTicking(t)
	set := func(millis int64, update bool) {
		r := &kvpb.BucketSetRequest{Name: "b", Update: update, Settings: &kvpb.BucketSettings{TtlMillis: millis}}
		s.propose("set", &command.Command{Op: &command.Command_BucketSet{BucketSet: r}})
	}
	set(1000, false)
	s.propose("key", &command.Command{Op: &command.Command_BucketWrite{BucketWrite: &kvpb.BucketWriteRequest{Key: []byte("/b/k")}}})
	s.settle()
	set(20_000, true)
	for range 12 {
		s.step(100)
	}
	s.pass(18_000)
	if s.machine.Published().Keys() != 1 {
		t.Fatal("the key has expired by the old time to live")
	}
	s.pass(8000)
	if s.machine.Published().Keys() != 0 {
		t.Error("the key has not expired")
	}
}

type noSpace struct{}

func (noSpace) Fits(*command.Command) bool { return false }

func TestNoNeedlessTicks(t *testing.T) {
	for name, prepare := range map[string]func(s *solo){
		"only a short lease": func(s *solo) { s.propose("short", grant(1, 60_000)) },
		"low space":          func(s *solo) { s.propose("long", grant(1, 100_000)); s.member.Leases.Space = noSpace{} },
	} {
		s := newTicking(t)
		prepare(s)
		s.settle()
		index := s.machine.Published().Index
		s.pass(30_000)
		s.renew(1)
		if !s.acknowledged() || s.machine.Published().Index != index {
			t.Errorf("%s: %d entries; %q", name, s.machine.Published().Index-index, s.told)
		}
	}
}

func TestTicksPauseUntilCompaction(t *testing.T) {
	s := newTicking(t)
	s.propose("long", grant(1, 100_000))
	s.propose("put", put("k"))
	s.member.Leases.uncompacted.bytes = uncompactedBytesMax - tickBytes - renewalBytes + 1
	s.pass(2500)
	s.renew(1)
	s.settle()
	paused := s.machine.Published()
	s.pass(10_000)
	s.renew(1)
	if !s.acknowledged() || s.machine.Published().Index != paused.Index {
		t.Errorf("%d more entries; %q", s.machine.Published().Index-paused.Index, s.told)
	}
	s.propose("compact", &command.Command{Op: &command.Command_Compact{Compact: &kvpb.CompactRequest{Revision: 2}}})
	s.pass(3000)
	if s.machine.Published().ElapsedMillis <= paused.ElapsedMillis {
		t.Error("ticks do not continue")
	}
}
