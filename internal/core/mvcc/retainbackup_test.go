package mvcc

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// backupPages takes a backup.
func backupPages(t *testing.T, p *Published, maxBytes int) []*kvpb.BackupPage {
	return backupPagesAt(t, p, 0, maxBytes)
}

func backupPagesAt(t *testing.T, p *Published, revision int64, maxBytes int) (pages []*kvpb.BackupPage) {
	t.Helper()
	for ask := (&kvpb.BackupRequest{Revision: revision}); len(pages) == 0 || len(ask.Next) > 0; {
		q, err := NewBackupQuery(ask)
		if err != nil {
			t.Fatal(err)
		}
		encoded, err := p.Backup(q, 1234, 7, maxBytes)
		if q.Held != nil {
			q.Held.Close()
		}
		page := &kvpb.BackupPage{}
		if err != nil || proto.Unmarshal(encoded, page) != nil {
			t.Fatal("page of a backup:", err)
		}
		pages, ask = append(pages, page), &kvpb.BackupRequest{Revision: page.Revision, Next: page.Next}
	}
	return pages
}

// restored loads a backup, and requires the Verifier to agree with the Loader.
func restored(t *testing.T, l limits, pages []*kvpb.BackupPage) (*fixture, error) {
	t.Helper()
	node := memstore.New(nil)
	loader, err := newLoader(node.State(), nil, l)
	var verifier Verifier
	verified := error(nil)
	for i := 0; i < len(pages) && err == nil && verified == nil; i++ {
		err, verified = loader.Add(pages[i]), verifier.Add(pages[i])
	}
	if err == nil && verified == nil {
		to := Begin{Index: loadedIndex, Term: loadedTerm, Revision: loader.Revision() + 10, Members: []*command.Member{{Id: 7, Name: "a"}}}
		err, verified = loader.Finish(to), verifier.Complete()
	}
	if (err == nil) != (verified == nil) {
		t.Fatalf("loaded: %v, but verified: %v", err, verified)
	} else if err != nil {
		return nil, err
	}
	m, err := open(node.State(), loadedIndex, l)
	return &fixture{m, t, node}, err
}

func TestLoadRefusesBadRetention(t *testing.T) {
	f := newRetentionFixture(t)
	f.do(retainCommand("a", 3, 0), retainCommand("b", 3, 0))
	for _, key := range []string{"a1", "a1", "a1", "a1", "a2", "b", "b"} {
		f.do(putCommand(key, []byte("v")))
	}
	f.do(deleteCommand("a2", ""))
	good := backupPages(t, f.Published(), 1<<20)[0]
	// The versions: what was removed of a1; a1 twice; the put and the delete of a2; b.
	for _, c := range []struct {
		want  string
		spoil func(p *kvpb.BackupPage)
	}{
		{"", func(*kvpb.BackupPage) {}},
		{"out of order", func(p *kvpb.BackupPage) { slices.Reverse(p.Rules) }},
		{"out of order", func(p *kvpb.BackupPage) { p.Versions = append(p.Versions, p.Versions[5]) }},
		{"not valid", func(p *kvpb.BackupPage) { p.Rules[0].Versions = 0 }},
		{"not valid", func(p *kvpb.BackupPage) { p.Rules[0].Since.Revision = 99 }},
		{"has no rule", func(p *kvpb.BackupPage) { p.Versions[5].Rule = 2 }},
		{"has no rule", func(p *kvpb.BackupPage) { p.Versions[5].Key = []byte("c") }},
		{"missing the change that replaced", func(p *kvpb.BackupPage) { p.Versions = slices.Delete(p.Versions, 2, 3) }},
		{"missing the change that replaced", func(p *kvpb.BackupPage) { p.Versions = p.Versions[:4] }},
		{"before it is missing", func(p *kvpb.BackupPage) { p.Versions[1].Event.Kv.Version = 1 }},
		{"invalid for a store", func(p *kvpb.BackupPage) { p.Versions[5].Event.Kv.ModRevision = 99 }},
		{"invalid for a store", func(p *kvpb.BackupPage) { p.Versions[5].Event.Kv = nil }},
		{"before its last key", func(p *kvpb.BackupPage) { p.Kvs = p.Kvs[:1] }},
	} {
		page := proto.CloneOf(good)
		c.spoil(page)
		if _, err := restored(t, defaultLimits, []*kvpb.BackupPage{page}); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}
