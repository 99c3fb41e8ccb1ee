package node

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/internal/badgerstore"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/node/internal/bootstrap"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

// writeBackup writes one with so many keys.
func writeBackup(t testing.TB, path string, keys, valueBytes int) {
	t.Helper()
	f, err := os.Create(path)
	must.OK(t, err)
	defer f.Close()
	w, err := backup.NewWriter(f)
	must.OK(t, err)
	for n := 0; n < keys; {
		p := &kvpb.BackupPage{Revision: int64(keys) + 1, Term: 3, Count: int64(keys), ClusterId: 1}
		for range min(2000, keys-n) {
			n++
			r := int64(n) + 1
			value := append(fmt.Appendf(nil, "%d/", n), bytes.Repeat([]byte{byte(n)}, valueBytes)...)[:valueBytes]
			p.Kvs = append(p.Kvs, &kvpb.KeyValue{Key: fmt.Appendf(nil, "/registry/pods/%09d", n), Value: value, CreateRevision: r, ModRevision: r, Version: 1})
		}
		must.OK(t, w.Add(p))
	}
	must.OK(t, w.Close())
}

func restorationOf(t testing.TB, args ...string) *bootstrap.Restore {
	t.Helper()
	r, err := readRestoreFlags(args)
	must.OK(t, err)
	return &r
}

// A directory that has data is left alone, one that was not filled to the end does not start
// a node, and can be filled again.
func TestRestoreOnce(t *testing.T) {
	dir := t.TempDir()
	file, data := filepath.Join(dir, "backup"), filepath.Join(dir, "data")
	writeBackup(t, file, 5000, 100)
	whole := must.ReadFile(t, file)
	whole[len(whole)/2] ^= 1
	broken := filepath.Join(dir, "broken")
	must.WriteFile(t, broken, whole)
	peers := "--peers=a=h:1,b=h:2,c=h:3"
	if _, err := restorationOf(t, broken, "--name=a", "--data-dir="+data, peers).Run(t.Context()); err == nil || !strings.Contains(err.Error(), "corrupt") {
		t.Fatalf("a damaged backup: %v", err)
	}
	cfg := Config{Name: "a", DataDir: data, Secret: strings.Repeat("s", 16), Peers: []Peer{{Name: "a", Address: "h:1"}, {Name: "b", Address: "h:2"}, {Name: "c", Address: "h:3"}}}
	if err := Run(t.Context(), cfg); err != errUnfinished {
		t.Fatalf("a start from a part of a backup: %v", err)
	}
	done, err := restorationOf(t, file, "--name=a", "--data-dir="+data, peers).Run(t.Context())
	if err != nil || done.Keys != 5000 || done.Revision != 5001 {
		t.Fatalf("%+v, %v", done, err)
	}
	must.Equal(t, done.Clock.IsZero(), false)
	if _, err := restorationOf(t, file, "--name=a", "--data-dir="+data, peers).Run(t.Context()); err == nil || !strings.Contains(err.Error(), "contains data") {
		t.Fatalf("restored over data: %v", err)
	}

	s, err := cluster.NewView(cfg.clusterOptions()).Open()
	must.OK(t, err)
	st := s.Store
	defer st.Close()
	m, err := mvcc.Open(st.State(), st.Log().Checkpoint())
	must.OK(t, err)
	p, member := m.Published(), st.Membership()
	if p.Revision != done.Next || p.Compacted != p.Revision || !s.Admitted || member.State != roster.StateMember || len(p.Roster.Removed) != 2 {
		t.Errorf("revision %d, compacted %d, membership %+v", p.Revision, p.Compacted, member)
	}
	must.Equal(t, must.In(t).Get(st.Log().Term(cluster.RestoredIndex)), uint64(done.Next/100_000)) // the term follows the clock too
	if id, _ := badgerstore.Inspect(data); id.ClusterID != cfg.ClusterID() {
		t.Errorf("cluster %x, want %x", id.ClusterID, cfg.ClusterID())
	}
}

// Clients of etcd compare terms, so the term follows the clock even if the revision does not.
func TestTermFollowsTheClockWithBumpRevision(t *testing.T) {
	file := filepath.Join(t.TempDir(), "backup")
	writeBackup(t, file, 3, 10)
	termAfter := func(flags ...string) uint64 {
		cfg := Config{Name: "a", DataDir: t.TempDir()}
		must.In(t).Get(restorationOf(t, append(flags, file, "--name=a", "--data-dir", cfg.DataDir)...).Run(t.Context()))
		st := must.In(t).Get(cluster.NewView(cfg.clusterOptions()).Open()).Store
		defer st.Close()
		return must.In(t).Get(st.Log().Term(cluster.RestoredIndex))
	}
	terms := []uint64{termAfter(), termAfter("--bump-revision=0"), termAfter("--bump-revision=1000000000000000"), termAfter()}
	if !slices.IsSorted(terms) {
		t.Errorf("successive restores have the terms %v", terms)
	}
}

// Whoever belonged to the lost cluster is told that it was removed, also if it joined after the
// backup had begun.
func TestRestoreKnowsAllMembers(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "backup")
	f, err := os.Create(file)
	must.OK(t, err)
	w, err := backup.NewWriter(f)
	must.OK(t, err)
	put := &kvpb.Event{Last: true, Kv: &kvpb.KeyValue{Key: []byte("a"), CreateRevision: 2, ModRevision: 2, Version: 1}}
	for _, p := range []*kvpb.BackupPage{
		{Revision: 1, ClusterId: 1, Members: []uint64{7, 8}},
		{Revision: 2, ClusterId: 1, Members: []uint64{8, 9}, Events: []*kvpb.Event{put}},
	} {
		must.OK(t, w.Add(p))
	}
	must.OK(t, errors.Join(w.Close(), f.Close()))
	data := filepath.Join(dir, "data")
	must.OK(t, must.Err(restorationOf(t, file, "--name=a", "--data-dir="+data).Run(t.Context())))
	_, m := badgerstore.Inspect(data)
	if want := []uint64{7, 8, 9}; !slices.Equal(m.Roster.Removed, want) {
		t.Errorf("removed: %v, want %v", m.Roster.Removed, want)
	}
}

func TestRestoreFlags(t *testing.T) {
	for args, want := range map[string]string{
		"--data-dir d": "takes one BACKUP",
		"b --name a":   "--data-dir",
		"b --name b --data-dir d --peers a=h:1,b=h:2,c=h:3": "the first in --peers, which is a",
		"b --name c --data-dir d --peers a=h:1,b=h:2,c=h:3": "`--peers c=h:3 --cluster-token restored-",
		"b --name x --data-dir d --peers a=h:1":             "does not list this node",
		"b --name a --data-dir d --until someday":           "neither a revision nor a time",
		"b --name a --data-dir d --bump-revision -2":        "must be from 0",
	} {
		if _, err := readRestoreFlags(strings.Fields(args)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want ... %s ...", args, err, want)
		}
	}
}

// BenchmarkRestore restores a million keys of 256 bytes.
func BenchmarkRestore(b *testing.B) {
	dir := b.TempDir()
	file := filepath.Join(dir, "backup")
	writeBackup(b, file, 1_000_000, 256)
	for n := 0; b.Loop(); n++ {
		must.OK(b, must.Err(restorationOf(b, file, "--name=a", fmt.Sprintf("--data-dir=%s/%d", dir, n)).Run(b.Context())))
	}
}

func TestDryRunNeedsNoDataDirectory(t *testing.T) {
	file, parent := filepath.Join(t.TempDir(), "backup"), t.TempDir()
	writeBackup(t, file, 3, 10)
	done, err := restorationOf(t, file, "--dry-run", "--name=n", "--data-dir", filepath.Join(parent, "new", "data")).Run(t.Context())
	must.OK(t, err)
	must.Equal(t, done.Keys, 3)
	must.Equal(t, len(must.In(t).Get(os.ReadDir(parent))), 0)
}
