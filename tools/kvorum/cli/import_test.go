package cli_test

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/internal/backups/etcddb"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// somePage is a small store.
func somePage() *kvpb.BackupPage {
	return &kvpb.BackupPage{
		Revision: 7, Count: 1, Leases: []*kvpb.BackupLease{{Id: 5, TtlMillis: 60_000}}, Auth: &kvpb.BackupAuth{Revision: 1},
		Kvs: []*kvpb.KeyValue{{Key: []byte("/a"), Value: []byte("1"), CreateRevision: 3, ModRevision: 6, Version: 2, Lease: 5}},
	}
}

// What comes from etcd goes back to it as it was. Nothing is left beside the files.
func TestImportAndExport(t *testing.T) {
	dir := t.TempDir()
	file := func(name string) string { return filepath.Join(dir, name) }
	f, err := etcddb.Create(file("a.db"))
	must.OK(t, err)
	defer f.Abandon()
	must.OK(t, f.Add(somePage()))
	must.OK(t, must.Err(f.Finish()))
	for _, args := range [][]string{{"import", "etcd", file("a.db"), file("b")}, {"export", "etcd", "--from", file("b"), file("c.db")}, {"import", "etcd", file("c.db"), file("d")}} {
		if code, out, errs := run(t, "", args...); code != 0 || !strings.Contains(out, "revision 7") || !onlyCompaction(args[0], errs) {
			t.Fatalf("%q: exit %d, %q, %q", args, code, out, errs)
		}
	}
	for _, name := range []string{"b", "d"} {
		got := readBackup(t, file(name))
		if want := somePage(); got.Term != 1 || !proto.Equal(got.Kvs[0], want.Kvs[0]) || !proto.Equal(got.Leases[0], want.Leases[0]) || got.Count != 1 {
			t.Errorf("%s has %v", name, got)
		}
	}
	if code, _, errs := run(t, "", "import", "etcd", file("b"), file("e")); code != 1 || !strings.Contains(errs, "not an etcd database") {
		t.Errorf("import of a backup: exit %d, %q", code, errs)
	}
	if code, _, errs := run(t, "", "import", "etcd", file("a.db"), file("b")); code != 1 || !strings.Contains(errs, "exists") {
		t.Errorf("import over a file: exit %d, %q", code, errs)
	}
	entries, err := os.ReadDir(dir)
	if err != nil || len(entries) != 4 {
		t.Errorf("there are %v, %v", entries, err)
	}
}

// onlyCompaction reports whether an import has said nothing but that history will end, and an export nothing.
func onlyCompaction(command, stderr string) bool {
	if command == "export" {
		return stderr == ""
	}
	return strings.Count(stderr, "\n") == 1 && strings.Contains(stderr, "--auto-compaction-retention 0")
}

// readBackup is a backup as one page.
func readBackup(t *testing.T, path string) *kvpb.BackupPage {
	t.Helper()
	pages, err := backup.Open(path, backup.Until{})
	must.OK(t, err)
	defer pages.Close()
	all := &kvpb.BackupPage{}
	for {
		p, err := pages.Next()
		if errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatal(err)
		}
		proto.Merge(all, p)
	}
}
