package mvcc

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/backuppages"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// retentionFixture is a machine of the newest cluster version, whose entries are a second apart.
type retentionFixture struct {
	*fixture
	now int64
}

func newRetentionFixture(t *testing.T) *retentionFixture {
	f := &retentionFixture{newFixture(t), 1e18}
	f.custom(func(b *batch) error {
		return foundCluster(b, &command.Roster{Members: []*command.Member{{Id: 7, Name: "a"}}})
	})
	return f
}

// custom applies an entry that does what no single command does.
func (f *fixture) custom(fill func(*batch) error) {
	must(f.t, (&loadTarget{m: f.Machine}).entry(f.Published().Index+1, 1, func(b *batch) error {
		b.RevMeta = b.revisionMetaFor(&command.Command{})
		if err := fill(b); err != nil {
			return err
		}
		return b.commit()
	}))
}

// try applies an entry, and discards what a node would.
func (f *retentionFixture) try(commands ...*command.Command) []Result {
	f.t.Helper()
	f.now += 1e9
	applied, err := f.Apply([]Entry{{Index: f.Published().Index + 1, Term: 1, Time: f.now, Commands: commands}})
	if err != nil {
		f.t.Fatal(err)
	}
	f.node.State().Discard(f.Published().DiscardTS)
	return applied.Results[0]
}

// do is try for commands that must succeed. It returns the last result.
func (f *retentionFixture) do(commands ...*command.Command) (last Result) {
	f.t.Helper()
	for _, last = range f.try(commands...) {
		if last.Err != nil {
			f.t.Fatal(last.Err)
		}
	}
	return last
}

func (f *retentionFixture) put(key string, values ...string) {
	f.t.Helper()
	for _, value := range values {
		f.do(putCommand(key, []byte(value)))
	}
}

// compact compacts everything, after a write elsewhere.
func (f *retentionFixture) compact() {
	f.t.Helper()
	f.do(putCommand("~", nil), compactCommand(f.Published().Revision+1))
}

// sweep finishes the work of the rules, and returns the number of steps.
func (f *retentionFixture) sweep() (steps int) {
	for ; f.Published().SweepDue(f.now); steps++ {
		f.do(backuppages.SweepCommand())
	}
	return steps
}

// wantLog compares a key's values, newest first, with "-" for a delete and "..." if truncated.
func (f *retentionFixture) wantLog(key, want string) {
	f.t.Helper()
	page, err := f.Published().Versions(&kvpb.VersionsRequest{Key: []byte(key)})
	if err != nil {
		f.t.Fatal(err)
	}
	var got []string
	for _, e := range page.Events {
		got = append(got, cmp.Or(string(e.Kv.Value), "-"))
	}
	if page.Truncated {
		got = append(got, "...")
	}
	if strings.Join(got, " ") != want {
		f.t.Errorf("the versions of %q are %q, want %q", key, got, want)
	}
}

// stores reports whether any version that the store must still keep contains a text.
func (f *retentionFixture) stores(text string) (found bool) {
	view, err := f.node.State().Read(f.Published().TS)
	if err != nil {
		f.t.Fatal(err)
	}
	defer view.Close()
	old, err := f.node.State().Read(f.Published().DiscardTS)
	if err != nil {
		f.t.Fatal(err)
	}
	defer old.Close()
	err = view.Versions(func(m store.Mutation) error {
		kept, _ := old.Get(m.Key)
		found = found || bytes.Contains(kept, []byte(text)) || m.TS > f.Published().DiscardTS && bytes.Contains(m.Value, []byte(text))
		return nil
	})
	if err != nil {
		f.t.Fatal(err)
	}
	return found
}

func TestRetentionSurvivesCompaction(t *testing.T) {
	f := newRetentionFixture(t)
	f.put("/cfg/old", "a", "b")
	f.do(retainCommand("/cfg/", 3, 0), retainCommand("/cfg/deep/", 5, 0), retainCommand("/cfg/flat/", 1, 0))
	for _, key := range []string{"/cfg/old", "/cfg/deep/k", "/cfg/flat/k", "/beat"} {
		f.put(key, "1", "2", "3", "4")
	}
	f.put("/cfg/gone", "1")
	f.do(deleteCommand("/cfg/gone", ""))
	f.compact()
	f.wantLog("/cfg/old", "4 3 2 ...")
	f.wantLog("/cfg/deep/k", "4 3 2 1")
	f.wantLog("/cfg/flat/k", "4 3 2 ...")
	f.wantLog("/beat", "4 ...")
	f.wantLog("/cfg/gone", "- 1")
	if _, err := f.Published().Range(&kvpb.RangeRequest{Key: []byte("/cfg/old"), Revision: 6}); api.KindOf(err) != api.KindCompacted {
		t.Errorf("a range at a compacted revision: %v", err)
	}
	f.now += api.DeletedKeyMillis * 1e6
	f.sweep()
	f.wantLog("/cfg/gone", "...")
	f.wantLog("/cfg/old", "4 3 2 ...")
}

// A rule that is set again knows nothing of what happened without it.
func TestRemovedRuleLeavesNothing(t *testing.T) {
	f := newRetentionFixture(t)
	f.limits.retention.StepRows = 1
	f.do(retainCommand("k", 9, 0))
	f.put("k", "1", "2", "secret", "4")
	f.compact()
	if !f.stores("secret") {
		t.Fatal("the value is not retained")
	}
	f.do(retainCommand("k", 0, 0), deleteCommand("k", ""), retainCommand("k", 9, 0))
	f.compact()
	f.wantLog("k", "")
	f.sweep()
	f.compact()
	if f.stores("secret") {
		t.Error("the value is still stored")
	}
}

func TestPurge(t *testing.T) {
	f := newRetentionFixture(t)
	withPrev := func(id, key, value string) *command.Command {
		c := putCommand(key, []byte(value))
		c.GetPut().PrevKv, c.MsgId, c.RequestHash = true, id, []byte(id)
		return c
	}
	f.do(retainCommand("/", 9, 0), retainCommand("/a", 9, 0))
	f.put("/a", "secret")
	f.put("/b", "public")
	f.do(withPrev("stored", "/a", "secret"), withPrev("other", "/b", "2"))
	resp := f.do(withPrev("open", "/a", "fine"), purgeCommand([]byte("/a"), nil)).Response.(*kvpb.PurgeResponse)
	if resp.Purged != 2 || resp.CompactTo != resp.Revision || resp.Next != nil {
		t.Errorf("the purge answered %v", resp)
	}
	f.wantLog("/a", "fine secret secret")
	f.do(compactCommand(resp.CompactTo))
	f.wantLog("/a", "fine ...")
	f.wantLog("/b", "2 public")
	for _, c := range []*command.Command{withPrev("stored", "/a", "secret"), withPrev("open", "/a", "fine"), withPrev("other", "/b", "2")} {
		res := f.do(c)
		if kept := c.MsgId == "other"; !res.Duplicate || res.Omitted == kept || (res.Response.(*kvpb.PutResponse).PrevKv != nil) != kept {
			t.Errorf("the repeated put %q got %+v", c.MsgId, res)
		}
	}
	f.compact()
	if f.stores("secret") || !f.stores("public") {
		t.Error("the purged value is still stored, or another one is not")
	}
}

func TestRangeAtLastWeek(t *testing.T) {
	f := newRetentionFixture(t)
	before := f.now
	f.put("/cfg/a", "0")
	f.do(retainCommand("/cfg/", 3, 0))
	f.put("/cfg/a", "1")
	f.put("/cfg/b", "1")
	lastWeek := f.now + 1
	f.put("/cfg/a", "2")
	f.do(deleteCommand("/cfg/b", ""))
	f.put("/cfg/new", "1", "2", "3", "4", "5") // its creation is no longer retained
	f.compact()
	read := func(key, end string, time int64) string {
		resp, err := f.Published().RangeAt(&kvpb.RangeAtRequest{Key: []byte(key), RangeEnd: []byte(end), TimeNanos: time}, f.now)
		got := string(api.KindOf(err))
		for _, kv := range resp.GetKvs() {
			got += fmt.Sprintf("%s=%s ", kv.Key, kv.Value)
		}
		return got
	}
	for _, c := range []struct {
		key, end string
		time     int64
		want     string
	}{
		{"/cfg/", "/cfg0", lastWeek, "/cfg/a=1 /cfg/b=1 "},
		{"/cfg/new", "", lastWeek, ""},
		{"/cfg/", "/cfg0", lastWeek + 3e9, "compacted"},
		{"/cfg/a", "", lastWeek + 3e9, "/cfg/a=2 "},
		{"/cfg/", "/cfg0", before, "compacted"},
		{"/", "0", lastWeek, "compacted"},
		{"/cfg/", "/cfg0", f.now + 1, "future_revision"},
	} {
		if got := read(c.key, c.end, c.time); got != c.want {
			t.Errorf("%q to %q, %d ns after last week: %q, want %q", c.key, c.end, c.time-lastWeek, got, c.want)
		}
	}
}

func TestRetentionRefusals(t *testing.T) {
	old := newFixture(t)
	for _, res := range old.apply(retainCommand("a", 1, 0), purgeCommand([]byte("a"), nil), backuppages.SweepCommand()).Results[0] {
		if res.Err == nil || res.Err.Kind != api.KindUnavailable || old.stateKeys(retention.PrefixRule) > 0 {
			t.Errorf("below cluster version 3: %+v", res)
		}
	}
	f := newRetentionFixture(t)
	f.do(retainCommand("ab", 1, 0), retainCommand("abc", 1, 0), retainCommand("abcd", api.MaxRetainedVersions, 0), retainCommand("abcde", 1, api.MaxRetainMillis))
	refused := func(want api.Kind, c *command.Command) {
		t.Helper()
		rules := f.Published().rules.Len()
		if res := f.try(c)[0]; res.Err == nil || res.Err.Kind != want || f.Published().rules.Len() != rules {
			t.Errorf("%v: %+v, want %s", c, res, want)
		}
	}
	refused(api.KindTooLarge, retainCommand("a", 1, 0))
	refused(api.KindTooLarge, retainCommand("abcdef", 1, 0))
	refused(api.KindBadKey, retainCommand("", 1, 0))
	refused(api.KindBadKey, purgeCommand(nil, nil))
	refused(api.KindBadRequest, retainCommand("b", -1, 0))
	refused(api.KindBadRequest, retainCommand("b", api.MaxRetainedVersions+1, 0))
	refused(api.KindBadRequest, retainCommand("b", 1, api.MaxRetainMillis+1))
	refused(api.KindBadRequest, retainCommand("ab", 0, 1))
	refused(api.KindNotFound, retainCommand("b", 0, 0))
	var more []*command.Command
	for i := range api.MaxRetentionRules - 4 {
		more = append(more, retainCommand(fmt.Sprintf("x%04d", i), 1, 0))
	}
	f.do(more...)
	refused(api.KindTooLarge, retainCommand("y", 1, 0))
	f.do(retainCommand("ab", 2, 0))
}

func TestRetentionAtTheLimit(t *testing.T) {
	f := newRetentionFixture(t)
	f.do(retainCommand("k", api.MaxRetainedVersions, 0))
	puts := make([]*command.Command, api.MaxRetainedVersions+5)
	for i := range puts {
		puts[i] = putCommand("k", fmt.Append(nil, i))
	}
	for some := range slices.Chunk(puts, store.MaxCommands) {
		f.do(some...)
	}
	f.compact()
	all, truncated := allVersions(t, f.Published(), &kvpb.VersionsRequest{Key: []byte("k")})
	if len(all) != api.MaxRetainedVersions || string(all[len(all)-1].Kv.Value) != "5" || !truncated {
		t.Fatalf("%d versions, from %v, truncated %v", len(all), all[len(all)-1], truncated)
	}
	f.do(retainCommand("k", 1, 0))
	f.put("k", "new") // while the list is still too long
	f.compact()
	page, err := f.Published().Versions(&kvpb.VersionsRequest{Key: []byte("k"), Limit: 2})
	if err != nil || len(page.Events) != 2 || page.Events[1].Kv.Version != page.Events[0].Kv.Version-1 {
		t.Errorf("the versions have a gap: %v, %v", page, err)
	}
	if steps := f.sweep(); steps < 3 {
		t.Errorf("%d versions were removed in %d steps", api.MaxRetainedVersions, steps)
	}
	f.compact()
	f.wantLog("k", "new ...")
}

// A delete of more values than one command may copy leaves them in the store's history, which
// compaction must not discard before sweeps have copied them.
func TestLargeDeleteIsRetained(t *testing.T) {
	f := newRetentionFixture(t)
	f.limits.retention.CopyBytes = 1 << 20
	f.do(retainCommand("k", 2, 0))
	value := func(i int) string { return strings.Repeat(fmt.Sprint(i), stored.ChunkBytes+1) }
	for i := range 6 {
		f.put(fmt.Sprint("k", i), value(i))
	}
	bytesBefore := f.node.State().Bytes()
	f.do(deleteCommand("k", "l"))
	if copied := f.node.State().Bytes() - bytesBefore; copied > 1<<20 {
		t.Errorf("the delete wrote %d bytes", copied)
	}
	for _, held := range []bool{true, false} {
		f.compact()
		if p := f.Published(); held != (p.DiscardTS < p.compactedTS) {
			t.Errorf("compacted to %d, and discarding to %d", p.compactedTS, p.DiscardTS)
		}
		backup, err := restored(t, f.limits, backupPages(t, f.Published(), 1<<20))
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range []*Published{f.Published(), backup.Published()} {
			page, err := p.RangeAt(&kvpb.RangeAtRequest{Key: []byte("k"), RangeEnd: []byte("l"), Revision: 7}, 0)
			if err != nil || len(page.Kvs) != 6 || string(page.Kvs[5].Value) != value(5) {
				t.Fatalf("%d keys before the delete: %v", len(page.GetKvs()), err)
			}
		}
		f.sweep()
	}
}

func TestRetainedRowsAreChecked(t *testing.T) {
	f := newRetentionFixture(t)
	f.do(retainCommand("k", 3, 0))
	f.put("k", "1", "2")
	f.compact()
	p := f.Published()
	view, err := f.node.State().Read(p.TS)
	if err != nil {
		t.Fatal(err)
	}
	defer view.Close()
	it := view.Scan([]byte{retention.PrefixRows}, []byte{retention.PrefixRows + 1}, false)
	defer it.Close()
	rows := 0
	for ; it.Next(); rows++ {
		good := store.Mutation{Key: bytes.Clone(it.Key()), Value: bytes.Clone(it.Value())}
		bad := store.Mutation{Key: good.Key, Value: bytes.Clone(good.Value)}
		bad.Value[len(bad.Value)-1]++
		for _, m := range []store.Mutation{bad, good} {
			m.TS = f.Published().TS + 1
			if err := f.node.State().Write([]store.Mutation{m}); err != nil {
				t.Fatal(err)
			}
			f.do()
			_, err := f.Published().Versions(&kvpb.VersionsRequest{Key: []byte("k")})
			if errors.Is(err, store.ErrCorrupt) == bytes.Equal(m.Value, good.Value) {
				t.Errorf("with the row %q = %q: %v", m.Key, m.Value, err)
			}
		}
	}
	if rows != 2 {
		t.Errorf("%d rows, want a head and a version", rows)
	}
}
