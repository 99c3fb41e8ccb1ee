package keyfile

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// Only root can read the lost+found of a volume, and its files are not configuration.
func TestReadSkipsLostAndFound(t *testing.T) {
	dir := t.TempDir()
	must.OK(t, os.CopyFS(dir, fstest.MapFS{"lost+found/#12": {}, "app/lost+found/kept": {}}))
	if entries, err := ReadDir(dir); err != nil || len(entries) != 1 || entries[0].Key != "app/lost+found/kept" {
		t.Errorf("%v, %v", entries, err)
	}
}

// A volume is in the middle of an update: the link of "added" is missing, and that of "removed" dangles.
func TestReadMountedVolume(t *testing.T) {
	dir := t.TempDir()
	files := fstest.MapFS{"..plain": {Data: []byte("kept")}, "mount/extra": {Data: []byte("own")}, "mount/..v1/port": {Data: []byte("old")},
		"mount/..v2/port": {Data: []byte("80")}, "mount/..v2/added": {}, "mount/..v2/tls/key": {Data: []byte("k")}}
	must.OK(t, os.CopyFS(dir, files))
	for name, target := range map[string]string{"..data": "..v2", "port": "..data/port", "tls": "..data/tls", "removed": "..data/removed"} {
		must.OK(t, os.Symlink(target, filepath.Join(dir, "mount", name)))
	}
	for below, want := range map[string]string{
		"mount": "added= extra=own port=80 tls/key=k ",
		".":     "..plain=kept mount/added= mount/extra=own mount/port=80 mount/tls/key=k ",
	} {
		entries, err := ReadDir(filepath.Join(dir, below))
		got := ""
		for _, e := range entries {
			got += e.Key + "=" + string(e.Value) + " "
		}
		if err != nil || got != want {
			t.Errorf("%s: %s, %v", below, got, err)
		}
	}
}
