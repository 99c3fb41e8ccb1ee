package backup

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func openDir(t *testing.T, path string) *Dir {
	t.Helper()
	d, err := OpenDir(path)
	must.OK(t, err)
	return d
}

func begin(t *testing.T, d *Dir, revision int64) {
	t.Helper()
	f, err := d.NewBase()
	must.OK(t, err)
	must.OK(t, f.Add(page(revision)))
	must.OK(t, d.Begin(f, &Summary{Revision: revision}))
}

// Wherever the last write was cut off, the backup goes on from what was whole.
func TestDirGoesOnAfterACrash(t *testing.T) {
	path := filepath.Join(t.TempDir(), "d")
	d := openDir(t, path)
	if d.Last() != nil {
		t.Fatalf("a new one has %v", d.Last())
	}
	if _, err := OpenDir(path); err == nil || !strings.Contains(err.Error(), "another process") {
		t.Errorf("a second writer: %v", err)
	}
	begin(t, d, 5)
	for r := int64(6); r < 9; r++ {
		must.OK(t, d.Add(page(r, r)))
	}
	must.OK(t, d.Close())
	file := filepath.Join(path, fileName(5, eventsFile))
	whole, err := os.ReadFile(file)
	must.OK(t, err)
	for n := range len(whole) + 1 {
		must.OK(t, os.WriteFile(file, whole[:n], 0o600))
		d := openDir(t, path)
		last := d.Last().Revision
		// The first write has the header, too.
		if written := (n - len(magic) - 4) * 3 / (len(whole) - len(magic) - 4); last != int64(5+max(0, written)) {
			t.Fatalf("after %d of %d bytes it ends with %d", n, len(whole), last)
		}
		must.OK(t, d.Add(page(last+1, last+1)))
		must.OK(t, d.Close())
		want := "5+0"
		for r := int64(6); r <= last+1; r++ {
			want += fmt.Sprintf(" %d+1", r)
		}
		if got, err := read(path, Until{}); err != nil || got != want {
			t.Fatalf("after %d of %d bytes: %q, %v; want %q", n, len(whole), got, err, want)
		}
	}
}

// halfWriter writes half of its input, as a disk does that becomes full.
type halfWriter struct{ f *os.File }

func (w halfWriter) Write(p []byte) (int, error) {
	n, err := w.f.Write(p[:len(p)/2])
	return n, errors.Join(err, syscall.ENOSPC)
}

// A failed write leaves the file as it was at the last Sync.
func TestDirUndoesAFailedWrite(t *testing.T) {
	for failsIn, size := range map[string]int{"Sync": 1, "Append": 2 * writeBufferBytes} {
		path := t.TempDir()
		d := openDir(t, path)
		begin(t, d, 5)
		must.OK(t, d.Add(page(6, 6)))
		file := d.f.Name()
		before := must.ReadFile(t, file)

		d.buf.Reset(halfWriter{d.f})
		must.OK(t, d.Append(page(7, 7)))
		p := page(8, 8)
		p.Events[0].Kv.Value = make([]byte, size)
		if err := d.Add(p); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("%s: %v", failsIn, err)
		}
		must.OK(t, d.Close())
		if after := must.ReadFile(t, file); !bytes.Equal(after, before) {
			t.Errorf("%s: the file has %d bytes, want %d", failsIn, len(after), len(before))
		}

		d = openDir(t, path)
		must.OK(t, errors.Join(d.Add(page(7, 7)), d.Close()))
		if got, err := read(path, Until{}); err != nil || got != "5+0 6+1 7+1" {
			t.Errorf("%s: the backup has %q, %v", failsIn, got, err)
		}
	}
}

// A new file begins now and then, and a new base where events are missing. What an
// interrupted base has left goes.
func TestDirFiles(t *testing.T) {
	path := t.TempDir()
	must.OK(t, os.WriteFile(filepath.Join(path, ".new-base-1"), nil, 0o600))
	d := openDir(t, path)
	begin(t, d, 5)
	for r := int64(6); r < 9; r++ {
		must.OK(t, d.Add(page(r, r)))
		d.size = fileBytesMax + 1
	}
	begin(t, d, 20)
	must.OK(t, d.Add(page(21, 21)))
	must.OK(t, d.Close())
	entries, err := os.ReadDir(path)
	must.OK(t, err)
	var names []string
	for _, e := range entries {
		names = append(names, strings.TrimLeft(e.Name(), "0"))
	}
	if want := []string{"5.base", "5.events", "6.events", "7.events", "20.base", "20.events"}; !slices.Equal(names, want) {
		t.Errorf("%v, want %v", names, want)
	}
	all, err := Summaries(path)
	if err != nil || len(all) != 2 || all[0].LastRevision != 8 || all[0].Events != 3 || all[1].Revision != 20 || all[1].LastRevision != 21 {
		t.Errorf("%+v, %v", all, err)
	}
}

// A folder with something else is left alone.
func TestDirOfOthers(t *testing.T) {
	path := t.TempDir()
	must.OK(t, os.WriteFile(filepath.Join(path, "letter.txt"), nil, 0o600))
	if _, err := OpenDir(path); err == nil {
		t.Error("it is taken for a backup")
	}
}

// The deletion of very many long keys is one revision, and so one page of any size.
func TestPageOfSeveralFrames(t *testing.T) {
	path := t.TempDir()
	d := openDir(t, path)
	begin(t, d, 1)
	large := page(2, 2)
	large.Events[0].Kv.Value = bytes.Repeat([]byte("0123456"), maxFrameBytes/7+1)
	must.OK(t, errors.Join(d.Append(large), d.Close()))
	pages, err := Open(path, Until{})
	must.OK(t, err)
	defer pages.Close()
	for _, want := range []*kvpb.BackupPage{page(1), large} {
		if got, err := pages.Next(); err != nil || !proto.Equal(got, want) {
			t.Fatalf("the page of revision %d differs: %v", want.Revision, err)
		}
	}
	// A crash between the frames leaves nothing of the page.
	must.OK(t, os.Truncate(filepath.Join(path, fileName(1, eventsFile)), int64(len(magic)+4+8+maxFrameBytes)))
	d = openDir(t, path)
	defer must.OK(t, d.Close())
	if got := d.Last().Revision; got != 1 {
		t.Errorf("after a crash it goes on from revision %d", got)
	}
}
