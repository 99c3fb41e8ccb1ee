package mvcc

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// ttls returns the time to live and the start of each timer, and checks that the keys agree.
func ttls(t *testing.T, p *Published) string {
	t.Helper()
	all, err := p.Range(&kvpb.RangeRequest{Key: []byte("/"), RangeEnd: []byte("0")})
	must(t, err)
	var list []string
	live := scanTimers(t, p)
	for _, kv := range all.Kvs {
		timer := live[keyTimer(kv.Key)]
		if timer.TTLMillis != kv.TtlMillis || kv.TtlMillis > 0 && timer.Generation != uint64(kv.ModRevision) || kv.Version != 1 {
			t.Errorf("%s has version %d, a TTL of %d ms and the timer %+v", kv.Key, kv.Version, kv.TtlMillis, timer)
		}
		list = append(list, fmt.Sprint(string(kv.Key[3:]), " ", kv.TtlMillis, "@", timer.Since, " ", len(kv.Value)))
	}
	return strings.Join(list, ", ")
}

func TestBucketTTLChanges(t *testing.T) {
	b := newBucketMachine(t, defaultLimits)
	set := func(ttl int) string {
		return fmt.Sprintf(`bucket_set {name: "a" update: true settings {history: 2 allow_ttl: true ttl_millis: %d}}`, ttl)
	}
	large := strings.Repeat("v", stored.ChunkBytes+1)
	for _, step := range []struct{ commands, want string }{
		{`put {key: "/a/adopted"}; bucket_set {name: "a" settings {allow_ttl: true}}; tick {elapsed_millis: 1};` +
			`bucket_write {key: "/a/k" value: "` + large + `"}; bucket_write {key: "/a/own" ttl_millis: 7000}`,
			"adopted 0@0 0, k 0@0 524289, own 7000@1 0"},
		{`tick {elapsed_millis: 2};` + set(9000), "adopted 0@0 0, k 9000@2 524289, own 7000@1 0"},
		{`bucket_write {key: "/a/never" ttl_millis: -1}; tick {elapsed_millis: 3};` + set(8000), "adopted 0@0 0, k 8000@2 524289, never 0@0 0, own 7000@1 0"},
		{set(5000), "adopted 0@0 0, k 5000@2 524289, never 0@0 0, own 5000@1 0"},
		{set(0), "adopted 0@0 0, k 0@0 524289, never 0@0 0, own 7000@1 0"},
		{set(6000), "adopted 0@0 0, k 6000@3 524289, never 0@0 0, own 6000@1 0"},
	} {
		for text := range strings.SplitSeq(step.commands, ";") {
			if _, events := b.must(bucketCommand(t, text)); len(events) > 0 && strings.Contains(text, "bucket_set") {
				t.Errorf("%s has events", text)
			}
		}
		if got := ttls(t, b.m.Published()); got != step.want {
			t.Fatalf("after %.200s:\n%s, want\n%s", step.commands, got, step.want)
		}
		together, err := open(memstore.New(nil).State(), 0, b.limits)
		must(t, err)
		_, err = together.Apply(b.log)
		must(t, err)
		if together.Published().Digest != b.m.Published().Digest || ttls(t, together.Published()) != step.want {
			t.Fatalf("in one batch: %s", ttls(t, together.Published()))
		}
		b.compactAndRestart()
	}

	base := b.backup()
	b.must(bucketCommand(t, set(4000)))
	entry, err := journalEntry(b.m.Published(), base.NextEntry)
	must(t, err)
	restored := load(t, defaultLimits, []*kvpb.BackupPage{base, entry}, 1).Published()
	if got, want := ttls(t, restored), "adopted 0@0 0, k 4000@0 524289, never 0@0 0, own 4000@0 0"; got != want {
		t.Errorf("restored: %s, want %s", got, want)
	}
	expire := &command.Expire{Keys: []*command.ExpireKey{{Key: []byte("/a/k"), ModRevision: 3}}}
	if _, events := b.must(&command.Command{Op: &command.Command_Expire{Expire: expire}}); len(events) != 1 {
		t.Errorf("the expiry has the events %v", events)
	}
}

// Keys that were put in cluster version 8 have no record of their own time to live, and later ones keep it in backups.
func TestOwnTTLAcrossAnUpgradeAndARestore(t *testing.T) {
	b := newBucketMachineAt(t, defaultLimits, 8)
	b.run(`bucket_set {name: "a" settings {allow_ttl: true}}`, `bucket_write {key: "/a/old" ttl_millis: -1}`)
	b.raiseTo(roster.Version)
	b.run(`bucket_write {key: "/a/base" ttl_millis: -1}`)
	base := b.backup()
	b.run(`bucket_write {key: "/a/event" ttl_millis: -1}`, `bucket_set {name: "a" update: true settings {allow_ttl: true ttl_millis: 5000}}`,
		`bucket_write {key: "/a/long" ttl_millis: 7000}`)
	b.checkRestore(base, "the puts")
	b.m = load(t, defaultLimits, b.recorded(base), 1)
	b.run(`bucket_set {name: "a" update: true settings {allow_ttl: true}}`, `bucket_set {name: "a" update: true settings {allow_ttl: true ttl_millis: 9000}}`)
	if got, want := ttls(t, b.m.Published()), "base 0@0 0, event 0@0 0, long 7000@0 0, old 9000@0 0"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

func TestBucketTTLChangeIsBounded(t *testing.T) {
	b := newBucketMachine(t, defaultLimits)
	b.must(bucketCommand(t, `bucket_set {name: "a"}`))
	value := make([]byte, 1<<20)
	for i := range 64 {
		b.must(&command.Command{Op: &command.Command_BucketWrite{BucketWrite: &kvpb.BucketWriteRequest{Key: fmt.Append(nil, "/a/", i), Value: value}}})
	}
	res := b.apply(bucketCommand(t, `bucket_set {name: "a" update: true settings {ttl_millis: 5000}}`)).Results[0][0]
	if p := b.m.Published(); kindOf(res) != api.KindTooLarge || p.Bucket("a").Settings.TtlMillis != 0 || len(scanTimers(t, p)) > 0 {
		t.Errorf("%+v, %v", res, p.Bucket("a"))
	}
}
