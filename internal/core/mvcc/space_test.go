package mvcc

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

var (
	noRoomToCopy   = Space{Low: true, SpareBytes: 1 << 20, DeleteBytes: 1 << 20}
	exhaustedSpace = Space{Low: true, DeleteBytes: 1 << 20}
)

const spaceValueBytes = 2000

// spaceMachine has a rule of 5 versions over /a/ and one over /b/, with 20 keys each. A log entry
// copies two of their values.
type spaceMachine struct{ *bucketMachine }

func newSpaceMachine(t *testing.T, version uint32) spaceMachine {
	l := defaultLimits
	l.retention.StepRows, l.retention.CopyBytes = 8, 2*spaceValueBytes
	m := spaceMachine{newBucketMachineAt(t, l, version)}
	for _, prefix := range []string{"/a/", "/b/"} {
		m.must(spaceRule(prefix, 5))
		for i := range 20 {
			key := fmt.Sprint(prefix, i)
			m.must(putCommand(key, spaceValue(key)))
		}
	}
	return m
}

func spaceValue(key string) []byte { return fmt.Appendf(nil, "%*s", spaceValueBytes, key) }

func spaceRule(prefix string, versions int64) *command.Command {
	return &command.Command{Op: &command.Command_Retain{Retain: &kvpb.RetainRequest{Prefix: []byte(prefix), Versions: versions}}}
}

func spaceDelete(key, end string) *command.Command {
	return &command.Command{Op: &command.Command_DeleteRange{DeleteRange: &kvpb.DeleteRangeRequest{Key: []byte(key), RangeEnd: []byte(end)}}}
}

// settle applies the sweeps that a leader proposes.
func (m spaceMachine) settle(s Space) {
	m.t.Helper()
	for range 1000 {
		c, err := m.m.Published().NextSweep(m.now, s)
		if err != nil {
			m.t.Fatal(err)
		} else if c == nil {
			return
		}
		m.must(c)
	}
	m.t.Fatal("the sweeps do not end")
}

func (m spaceMachine) purge(key, end string) {
	for from := []byte(key); from != nil; {
		resp, _ := m.must(&command.Command{Op: &command.Command_Purge{Purge: &kvpb.PurgeRequest{Key: from, RangeEnd: []byte(end)}}})
		from = resp.(*kvpb.PurgeResponse).Next
	}
}

// copies counts the values that the rules have ever written.
func (m spaceMachine) copies() (n int) {
	view, err := m.m.st.Read(m.m.Published().TS)
	if err != nil {
		m.t.Fatal(err)
	}
	defer view.Close()
	if err := view.Versions(func(row store.Mutation) error {
		if row.Key[0] == 'v' && len(row.Value) > spaceValueBytes {
			n++
		}
		return nil
	}); err != nil {
		m.t.Fatal(err)
	}
	return n
}

func (m spaceMachine) want(when string, copies int, holding bool) {
	m.t.Helper()
	if _, holds := m.m.Published().Uncopied(); m.copies() != copies || holds != holding {
		m.t.Fatalf("%s: %d values are copied, want %d; hold: %t", when, m.copies(), copies, holds)
	}
}

func (m spaceMachine) wantRetained(key string) {
	m.t.Helper()
	page, err := m.m.Published().Versions(&kvpb.VersionsRequest{Key: []byte(key)})
	if err != nil || len(page.Events) != 2 || string(page.Events[1].Kv.Value) != string(spaceValue(key)) {
		m.t.Fatalf("the versions of %s: %.200v, %v", key, page, err)
	}
}

// Without room, nothing copies values. They stay readable, and are copied when there is room.
func TestCopiesWaitForSpace(t *testing.T) {
	m := newSpaceMachine(t, 4)
	m.settle(noRoomToCopy)
	m.compactAndRestart()
	for i := range 10 {
		m.must(spaceDelete(fmt.Sprint("/a/", i), ""))
	}
	m.must(spaceDelete("/a/", "/a0"))
	m.must(spaceRule("/a/", 4))
	m.settle(noRoomToCopy)
	m.compactAndRestart()
	m.want("without room", 0, true)
	m.wantRetained("/a/7")

	little := Space{Low: true, CopyBytes: 1, SpareBytes: 1 << 20}
	sweep, err := m.m.Published().NextSweep(m.now, little)
	if err != nil {
		t.Fatal(err)
	}
	m.apply(sweep, spaceDelete("/b/0", ""))
	m.want("with room for one", 1, true)
	m.settle(Space{})
	m.want("with room", 21, false)
	m.compactAndRestart()
	m.wantRetained("/a/7")
	m.must(spaceDelete("/b/1", ""))
	m.want("after the alarm", 22, false)
}

// While copies wait, sweeps still trim and remove versions, and end the hold after a purge.
func TestSweepsFreeSpaceWhileCopiesWait(t *testing.T) {
	m := newSpaceMachine(t, 4)
	m.must(spaceRule("/c/", 5))
	for i := range 60 {
		m.must(putCommand(fmt.Sprint("/a/z", i%20), nil))
		m.must(putCommand(fmt.Sprint("/c/", i%20), nil))
	}
	m.settle(noRoomToCopy)
	m.must(spaceDelete("/a/0", "/a/z"))
	m.must(spaceRule("/a/", 2))
	m.must(spaceRule("/c/", 0))
	m.settle(noRoomToCopy)
	p := m.m.Published()
	if got := p.rules.Find("/a/", false).Counts.Versions; got != 20*2+20 || p.RemovingRules() {
		t.Errorf("the lowered rule has %d versions; the removed one has rows: %t", got, p.RemovingRules())
	}
	m.purge("/a/0", "/a/5")
	m.settle(noRoomToCopy)
	m.compactAndRestart()
	m.want("after purging some", 0, true)
	m.wantRetained("/a/7")
	m.purge("/a/5", "/a0")
	m.settle(noRoomToCopy)
	m.want("after purging all", 0, false)
	if p := m.m.Published(); p.DiscardTS != p.compactedTS {
		t.Errorf("versions are discarded up to %d, not %d", p.DiscardTS, p.compactedTS)
	}
}

// In cluster version 3, sweeps are those that older programs know, and wait if they would copy.
func TestSweepsOfVersion3WaitForSpace(t *testing.T) {
	m := newSpaceMachine(t, 3)
	m.must(spaceDelete("/a/", "/a0"))
	m.settle(noRoomToCopy)
	m.want("without room", 2, true)
	m.purge("/a/", "/a0")
	m.settle(noRoomToCopy)
	m.want("after a purge", 2, false)
	for _, e := range m.log {
		if s := e.Commands[0].GetSweep(); s.GetLowSpace() || s.GetCopyBytes() != 0 {
			t.Fatalf("proposed %v", s)
		}
	}
}

func fits(t *testing.T, p *Published, c *command.Command, s Space) bool {
	cost, err := p.Cost(c, s.Low)
	must(t, err)
	return p.Fits(c, cost, s)
}

// A step of a bucket's purge or deletion fits into the allowance, however long the keys are.
func TestBucketStepsOfLongKeys(t *testing.T) {
	const keys = 1000
	for _, text := range []string{`bucket_purge {bucket: "a"}`, `bucket_delete {bucket: "a"}`} {
		m := newBucketMachine(t, defaultLimits)
		m.must(bucketCommand(t, `bucket_set {name: "a" settings {history: 1}}`))
		for i := range keys {
			m.must(bucketCommand(t, fmt.Sprintf(`bucket_write {key: "/a/%04000d"}`, i)))
		}
		var purged int64
		for c := bucketCommand(t, text); c != nil; {
			cost, err := m.m.Published().Cost(c, true)
			must(t, err)
			answer, _ := m.must(c)
			resp := answer.(*kvpb.BucketPurgeResponse)
			if written := rowsPerDelete * 4000 * resp.Purged; written > cost.DeleteBytes || cost.DeleteBytes > DeleteAllowanceBytes {
				t.Fatalf("%s: a step writes %d bytes, and costs %d", text, written, cost.DeleteBytes)
			}
			purged, c = purged+resp.Purged, continued(c, resp.Next)
			if len(resp.Next) == 0 {
				c = nil
			}
		}
		if purged != keys {
			t.Errorf("%s has removed %d keys", text, purged)
		}
	}
}

func TestFits(t *testing.T) {
	revoke := func(id int64) *command.Command {
		return &command.Command{Op: &command.Command_LeaseRevoke{LeaseRevoke: &kvpb.LeaseRevokeRequest{Id: id}}}
	}
	expire := func(x *command.Expire) *command.Command {
		return &command.Command{Op: &command.Command_Expire{Expire: x}}
	}
	changeUser := func(c *kvpb.AuthChange) *command.Command {
		return &command.Command{Op: &command.Command_Auth{Auth: &kvpb.AuthChangeRequest{Changes: []*kvpb.AuthChange{c}}}}
	}
	nested := func(op *kvpb.RequestOp) *command.Command {
		inner := &kvpb.RequestOp{Request: &kvpb.RequestOp_Txn{Txn: &kvpb.TxnRequest{Success: []*kvpb.RequestOp{op}}}}
		return &command.Command{Op: &command.Command_Txn{Txn: &kvpb.TxnRequest{Failure: []*kvpb.RequestOp{inner}}}}
	}
	machines := map[uint32]spaceMachine{}
	for _, version := range []uint32{3, 4} {
		m := newSpaceMachine(t, version)
		for i, key := range []string{"/a/leased", "leased"} {
			m.must(&command.Command{Op: &command.Command_LeaseGrant{LeaseGrant: &kvpb.LeaseGrantRequest{Id: int64(i + 1), TtlMillis: 60_000}}})
			m.must(&command.Command{Op: &command.Command_Put{Put: &kvpb.PutRequest{Key: []byte(key), Lease: int64(i + 1)}}})
		}
		m.must(&command.Command{Op: &command.Command_LeaseGrant{LeaseGrant: &kvpb.LeaseGrantRequest{Id: 4, TtlMillis: 60_000}}})
		for i := range 400 {
			m.must(putCommand(fmt.Sprint("/b/", strings.Repeat("long", 500), i), nil))
			long := fmt.Appendf(nil, "/c/%03d%s", i, strings.Repeat("long", 1000))
			m.must(putCommand(string(long[:6]), nil))
			m.must(&command.Command{Op: &command.Command_Put{Put: &kvpb.PutRequest{Key: long, Lease: 4}}})
		}
		m.must(spaceRule(api.CompactionKey, 2))
		m.must(putCommand(api.CompactionKey, nil))
		machines[version] = m
	}
	for name, c := range map[string]struct {
		command              *command.Command
		low3, low, exhausted bool
	}{
		"a put":                     {command: putCommand("k", nil)},
		"a nested put":              {command: nested(&kvpb.RequestOp{Request: &kvpb.RequestOp_Put{Put: &kvpb.PutRequest{}}})},
		"a grant":                   {command: &command.Command{Op: &command.Command_LeaseGrant{}}},
		"a new rule":                {command: spaceRule("/c/", 2)},
		"a higher limit":            {command: spaceRule("/a/", 6)},
		"a value for compaction":    {command: putCommand(api.CompactionKey, []byte("v"))},
		"more markers than fit":     {command: spaceDelete("/b/", "/b0")},
		"more tombstones than fit":  {command: spaceDelete("/c/", "/c0")},
		"a large revocation":        {command: revoke(4)},
		"a large expiry":            {command: expire(&command.Expire{Lease: 4})},
		"a few long keys":           {spaceDelete("/c/000", "/c/100"), true, true, true},
		"a revision for compaction": {putCommand(api.CompactionKey, nil), true, true, true},
		"the delete for compaction": {spaceDelete(api.CompactionKey, ""), true, true, true},
		"a lower limit":             {spaceRule("/a/", 2), true, true, true},
		"the removal of a rule":     {spaceRule("/a/", 0), true, true, true},
		"a delete":                  {spaceDelete("leased", ""), true, true, true},
		"a delete of nothing":       {spaceDelete("absent", ""), true, true, false},
		"a retained delete":         {spaceDelete("/a/", "/a0"), false, true, false},
		"a nested retained delete":  {nested(&kvpb.RequestOp{Request: &kvpb.RequestOp_DeleteRange{DeleteRange: spaceDelete("/a/1", "").GetDeleteRange()}}), false, true, false},
		"a revocation":              {revoke(2), true, true, true},
		"a revocation of nothing":   {revoke(3), true, true, false},
		"a retained revocation":     {revoke(1), false, true, false},
		"a lease's expiry":          {expire(&command.Expire{Lease: 2}), true, true, true},
		"a retained lease's expiry": {expire(&command.Expire{Lease: 1}), false, true, false},
		"a retained key's expiry":   {expire(&command.Expire{Keys: []*command.ExpireKey{{Key: []byte("/a/1")}}}), false, true, false},
		"a new user":                {changeUser(&kvpb.AuthChange{Change: &kvpb.AuthChange_AddUser{AddUser: &kvpb.Login{}}}), true, true, false},
		"the deletion of a user":    {changeUser(&kvpb.AuthChange{Change: &kvpb.AuthChange_DeleteUser{DeleteUser: &kvpb.NameOnly{}}}), true, true, true},
	} {
		v3, v4 := machines[3].m.Published(), machines[4].m.Published()
		got := [...]bool{fits(t, v3, c.command, noRoomToCopy), fits(t, v4, c.command, noRoomToCopy), fits(t, v4, c.command, exhaustedSpace), fits(t, v3, c.command, Space{})}
		if want := [...]bool{c.low3, c.low, c.exhausted, true}; got != want {
			t.Errorf("%s fits (version 3, version 4, exhausted, unlimited): %v, want %v", name, got, want)
		}
	}
}
