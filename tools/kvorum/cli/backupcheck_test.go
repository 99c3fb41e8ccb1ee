package cli_test

import (
	"bytes"
	"compress/gzip"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/internal/backups/etcddb"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/tools/kvorum/cli"
)

func pageWithRole(role string, permissions ...*kvpb.Permission) *kvpb.BackupPage {
	p := somePage()
	p.Auth.Changes = []*kvpb.AuthChange{{Change: &kvpb.AuthChange_AddRole{AddRole: &kvpb.NameOnly{Name: role}}}}
	for _, one := range permissions {
		p.Auth.Changes = append(p.Auth.Changes, &kvpb.AuthChange{Change: &kvpb.AuthChange_Grant{Grant: &kvpb.RolePermission{Role: role, Permission: one}}})
	}
	return p
}

func etcdSnapshot(t *testing.T, p *kvpb.BackupPage) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "snapshot.db")
	f, err := etcddb.Create(path)
	must.OK(t, err)
	defer f.Abandon()
	must.OK(t, f.Add(p))
	must.OK(t, must.Err(f.Finish()))
	return path
}

// gzipFile replaces a file with its compressed form, as gzip does.
func gzipFile(t *testing.T, path string) string {
	t.Helper()
	plain, err := os.ReadFile(path)
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, writeErr := w.Write(plain)
	must.OK(t, errors.Join(err, writeErr, w.Close(), os.WriteFile(path+".gz", b.Bytes(), 0o600), os.Remove(path)))
	return path + ".gz"
}

func TestImportKeepsTheRightsOfEtcd34(t *testing.T) {
	source := etcdSnapshot(t, pageWithRole("app",
		&kvpb.Permission{Key: []byte("*"), RangeEnd: []byte("*")}, &kvpb.Permission{RangeEnd: []byte{0}},
		&kvpb.Permission{Access: kvpb.Permission_READWRITE, Key: []byte("/a")}))
	file := filepath.Join(t.TempDir(), "backup")
	if code, _, errs := run(t, "", "import", "etcd", source, file); code != 0 || strings.Count(errs, "grants nothing") != 2 {
		t.Fatalf("exit %d, %q", code, errs)
	}
	changes := readBackup(t, file).Auth.Changes
	if p := changes[len(changes)-1].GetGrant().GetPermission(); len(changes) != 2 || string(p.GetKey()) != "/a" || p.GetAccess() != kvpb.Permission_READWRITE {
		t.Errorf("the role is %v", changes)
	}
}

func TestUnrestorableDataIsRefused(t *testing.T) {
	dir, bad := t.TempDir(), pageWithRole("new\nline")
	file := filepath.Join(dir, "backup")
	if code, _, errs := run(t, "", "import", "etcd", etcdSnapshot(t, bad), file); code != 1 || !strings.Contains(errs, "control characters") {
		t.Errorf("import: exit %d, %q", code, errs)
	}
	only(t, dir)
	f, err := backup.Create(file)
	must.OK(t, err)
	must.OK(t, errors.Join(f.Add(bad), f.Finish()))
	if code, _, errs := run(t, "", "snapshot", "status", file); code != 1 || !strings.Contains(errs, "cannot be restored") {
		t.Errorf("status: exit %d, %q", code, errs)
	}
}

func TestGzippedFiles(t *testing.T) {
	dir := t.TempDir()
	source, file := gzipFile(t, etcdSnapshot(t, somePage())), filepath.Join(dir, "backup")
	if code, out, errs := run(t, "", "import", "etcd", source, file); code != 0 || !strings.Contains(out, "1 keys as of revision 7") {
		t.Fatalf("import: exit %d, %q, %q", code, out, errs)
	}
	only(t, dir, "backup")
	if code, out, errs := run(t, "", "snapshot", "status", gzipFile(t, file), "-o", "json"); code != 0 || !strings.Contains(out, `"keys":"1"`) {
		t.Errorf("status: exit %d, %q, %q", code, out, errs)
	}
	must.OK(t, os.WriteFile(source, []byte("\x28\xb5\x2f\xfd\x04\x58"), 0o600))
	for _, args := range [][]string{{"import", "etcd", source, file}, {"snapshot", "status", source}} {
		if code, _, errs := run(t, "", args...); code != 1 || !strings.Contains(errs, "unzstd") {
			t.Errorf("%q: exit %d, %q", args, code, errs)
		}
	}
}

// Event files repeat the leases, which count once. A compressed one is not skipped.
func TestStatusOfAFollowedBackup(t *testing.T) {
	path := t.TempDir()
	d, err := backup.OpenDir(path)
	must.OK(t, err)
	f, err := d.NewBase()
	must.OK(t, err)
	again := &kvpb.BackupPage{Revision: 7, Leases: somePage().Leases}
	must.OK(t, errors.Join(f.Add(somePage()), d.Begin(f, &backup.Summary{Revision: 7}), d.Add(again), d.Add(again), d.Close()))
	if code, out, errs := run(t, "", "snapshot", "status", path, "-o", "json"); code != 0 || !strings.Contains(out, `"leases":"1"`) {
		t.Errorf("exit %d, %q, %q", code, out, errs)
	}
	gzipFile(t, filepath.Join(path, "00000000000000000007.events"))
	if code, _, errs := run(t, "", "snapshot", "status", path); code != 1 || !strings.Contains(errs, "decompress") {
		t.Errorf("with a compressed file: exit %d, %q", code, errs)
	}
}

func TestRedirectedBackupIsPrivate(t *testing.T) {
	out, err := os.Create(filepath.Join(t.TempDir(), "backup"))
	must.OK(t, err)
	defer out.Close()
	must.OK(t, out.Chmod(0o644))
	var errs bytes.Buffer
	url := backedUp(t, 2, func() *api.Error { return nil })
	code := cli.Main(t.Context(), []string{"snapshot", "save", "-", "--server", url}, cli.Streams{In: strings.NewReader(""), Out: out, Err: &errs})
	if info, err := out.Stat(); code != 0 || err != nil || info.Mode() != 0o600 {
		t.Errorf("exit %d, %q, %v, %v", code, &errs, info, err)
	}
}
