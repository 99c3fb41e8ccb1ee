package mvcc

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func (b *bucketMachine) backup() *kvpb.BackupPage {
	all, err := gatherBackup(&kvpb.BackupRequest{}, func(bool) *Published { return b.m.Published() }, 200)
	if err != nil {
		b.t.Fatal(err)
	}
	return all
}

// following returns the pages of a continuous backup after its base.
func (b *bucketMachine) following(base *kvpb.BackupPage) (pages []*kvpb.BackupPage) {
	p := b.m.Published()
	events, err := p.Events(EventQuery{After: api.End(base.Revision)})
	if err != nil || events.More {
		b.t.Fatal(events, err)
	}
	for number, rest := base.NextEntry, events.Events; number <= p.NextEntry(); number++ {
		entry, err := journalEntry(p, number)
		if err != nil {
			b.t.Fatal(err)
		}
		page := &kvpb.BackupPage{Revision: entry.Revision, Entry: entry.Entry}
		for ; len(rest) > 0 && rest[0].Kv.ModRevision <= page.Revision; rest = rest[1:] {
			page.Events = append(page.Events, rest[0])
		}
		pages = append(pages, page)
	}
	return pages
}

func TestBackupWithInvalidBucket(t *testing.T) {
	b := newBucketMachine(t, defaultLimits)
	b.must(bucketCommand(t, `bucket_set {name: "a" settings {history: 3}}`))
	for name, damage := range map[string]func(*kvpb.Bucket){
		"another name":       func(b *kvpb.Bucket) { b.Name = "b" },
		"another history":    func(b *kvpb.Bucket) { b.Settings.History = 4 },
		"deleting elsewhere": func(b *kvpb.Bucket) { b.DeletingFrom = []byte("/b/k") },
		"purging elsewhere":  func(b *kvpb.Bucket) { b.PurgingFrom = []byte("/b/k") },
		"no settings":        func(b *kvpb.Bucket) { b.Settings = nil },
		"a large config":     func(b *kvpb.Bucket) { b.Settings.Config = make([]byte, api.MaxBucketConfigBytes+1) },
	} {
		page := proto.CloneOf(b.backup())
		damage(page.Rules[0].Owner)
		loader, err := NewLoader(memstore.New(nil).State(), nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, err := range []error{loader.Add(page), new(Verifier).Add(page)} {
			if err == nil || !strings.Contains(err.Error(), "bucket") {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}

// The restored revision has no time. It stands for the end of the backup, not for earlier moments.
func TestRestoredStateIsNotTakenForEarlierTimes(t *testing.T) {
	b := newBucketMachine(t, defaultLimits)
	base := b.backup()
	for _, c := range []string{`bucket_set {name: "a"}`, `put {key: "k" value: "old"}`, `put {key: "k" value: "new"}`, `bucket_set {name: "b"}`} {
		b.now += 10e9
		b.must(bucketCommand(t, c))
	}
	ask := &kvpb.RangeAtRequest{Key: []byte("k"), TimeNanos: b.now - 15e9} // between the puts
	b.m = load(t, defaultLimits, append([]*kvpb.BackupPage{base}, b.following(base)...), 10)
	b.now += 10e9
	b.must(bucketCommand(t, `put {key: "other"}`))
	if got, err := b.m.Published().RangeAt(ask, b.now); api.KindOf(err) != api.KindCompacted {
		t.Errorf("got %v, %v, want compacted", got, err)
	}
}

// A rule's row is written once per log entry, after the revisions that the entry makes.
func TestBucketAsOfRevisionWithinLogEntry(t *testing.T) {
	b := newBucketMachine(t, defaultLimits)
	b.must(bucketCommand(t, `bucket_set {name: "a" settings {history: 5}}`))
	b.must(bucketCommand(t, `bucket_write {key: "/a/k"}`))
	deleted := b.apply(bucketCommand(t, `bucket_write {key: "/a/k" operation: DELETE}`), bucketCommand(t, `put {key: "other"}`)).Results[0][0].Revision
	base, err := gatherBackup(&kvpb.BackupRequest{Revision: deleted}, func(bool) *Published { return b.m.Published() }, 200)
	if err != nil {
		t.Fatal(err)
	}
	restored := load(t, defaultLimits, []*kvpb.BackupPage{base}, 0)
	for name, m := range map[string]*Machine{"original": b.m, "restored": restored} {
		page, err := m.Published().BucketEntries(&kvpb.BucketEntriesRequest{Bucket: "a", Revision: deleted})
		if err != nil || len(page.Entries) != 2 {
			t.Errorf("%s: got %v, %v, want the put and the marker", name, page, err)
		}
	}
}
