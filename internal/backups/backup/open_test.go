package backup

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func put(revision int64) *kvpb.Event {
	return &kvpb.Event{Kv: &kvpb.KeyValue{Key: fmt.Append(nil, revision), ModRevision: revision}, Last: true}
}

// page goes up to a revision, made a second after the one before.
func page(revision int64, events ...int64) *kvpb.BackupPage {
	p := &kvpb.BackupPage{Revision: revision, TimeMillis: revision * 1000, ClusterId: 7}
	for _, r := range events {
		p.Events = append(p.Events, put(r))
	}
	return p
}

func writeFile(t *testing.T, path string, pages ...*kvpb.BackupPage) {
	t.Helper()
	f, err := os.Create(path)
	must.OK(t, err)
	w, err := NewWriter(f)
	for i, p := range pages {
		err = errors.Join(err, w.Add(p))
		if i == len(pages)-1 || filepath.Ext(path) == eventsFile {
			err = errors.Join(err, w.Close())
		}
	}
	must.OK(t, errors.Join(err, f.Close()))
}

func fileName(revision int64, kind string) string { return fmt.Sprintf("%020d%s", revision, kind) }

// followed is a directory with a base at 5, events up to 9, and a second base at 20.
func followed(t *testing.T) string {
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, fileName(5, baseFile)), page(5), page(5))
	writeFile(t, filepath.Join(dir, fileName(5, eventsFile)), page(7, 6, 7))
	writeFile(t, filepath.Join(dir, fileName(7, eventsFile)), page(8, 8), page(9, 9))
	writeFile(t, filepath.Join(dir, fileName(20, baseFile)), page(20))
	writeFile(t, filepath.Join(dir, fileName(20, eventsFile)), page(23, 21, 22, 23))
	return dir
}

// read gives the revisions of a backup's pages, and how it ends.
func read(path string, until Until) (string, error) {
	b, err := Open(path, until)
	if err != nil {
		return "", err
	}
	defer b.Close()
	var got []string
	for {
		p, err := b.Next()
		if errors.Is(err, io.EOF) {
			return strings.Join(got, " "), nil
		} else if err != nil {
			return strings.Join(got, " "), err
		}
		got = append(got, fmt.Sprint(p.Revision, "+", len(p.Events)))
	}
}

func TestOpenUntil(t *testing.T) {
	dir := followed(t)
	for _, c := range []struct {
		until     Until
		want, err string
	}{
		{Until{}, "20+0 23+3", ""},
		{Until{Revision: 5}, "5+0 5+0", ""},
		{Until{Revision: 6}, "5+0 5+0 6+1", ""},
		{Until{Revision: 7}, "5+0 5+0 7+2", ""},
		{Until{Revision: 9}, "5+0 5+0 7+2 8+1 9+1", ""},
		{Until{Revision: 22}, "20+0 22+2", ""},
		{Until{Revision: 4}, "", "begins after"},
		{Until{Revision: 12}, "5+0 5+0 7+2 8+1 9+1", "ends before"},
		{Until{Revision: 24}, "20+0 23+3", "ends before"},
		{Until{Time: time.UnixMilli(8999), Approximate: true}, "5+0 5+0 7+2 8+1", ""},
		{Until{Time: time.UnixMilli(22999), Approximate: true}, "20+0", ""},
		{Until{Time: time.UnixMilli(4999)}, "", "begins after"},
		{Until{Time: time.UnixMilli(23001)}, "20+0 23+3", "ends before"},
	} {
		got, err := read(dir, c.until)
		if got != c.want || (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%+v: %q, %v; want %q, %q", c.until, got, err, c.want, c.err)
		}
	}
}

// What does not belong together is refused.
func TestOpenRefuses(t *testing.T) {
	foreign := page(8, 8)
	foreign.ClusterId++
	for name, c := range map[string]struct {
		spoil func(dir string) error
		want  string
	}{
		"a file is missing": {func(dir string) error { return os.Remove(filepath.Join(dir, fileName(5, eventsFile))) }, "does not continue"},
		"no base":           {func(dir string) error { return os.Remove(filepath.Join(dir, fileName(5, baseFile))) }, "preceding base file REVISION"},
		"another cluster": {func(dir string) error {
			writeFile(t, filepath.Join(dir, fileName(7, eventsFile)), foreign)
			return nil
		}, "belongs to cluster 8"},
		"repeated": {func(dir string) error {
			writeFile(t, filepath.Join(dir, fileName(7, eventsFile)), page(8, 7, 8))
			return nil
		}, "corrupt"},
		"one that is not the last is cut": {func(dir string) error { return os.Truncate(filepath.Join(dir, fileName(5, eventsFile)), 50) }, "truncated"},
		"the base is cut":                 {func(dir string) error { return os.Truncate(filepath.Join(dir, fileName(5, baseFile)), 50) }, "truncated"},
	} {
		dir := followed(t)
		must.OK(t, c.spoil(dir))
		if _, err := read(dir, Until{Revision: 9}); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}
