package backup

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/system/atomicfile"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// fileBytesMax is when what follows goes on in a new file: each can be copied elsewhere
// once it is complete.
const fileBytesMax = 64 << 20

// writeBufferBytes is the size of the buffer before a file.
const writeBufferBytes = 64 << 10

// Dir is the directory of a followed backup that goes on. One process has it.
type Dir struct {
	path       string
	lock       *os.File
	last       *kvpb.BackupPage // without its contents; nil before the first base
	baseMillis int64            // the time of the newest base
	// The .events file that is written to, nil for none; it begins after a revision.
	f     *os.File
	w     *Writer
	buf   *bufio.Writer // between w and f
	size  int64         // up to the last trailer
	added int64         // about so many bytes follow that
	after int64
}

// OpenDir opens a directory to go on where it ended, or makes a new one. What a crash has
// left of its last write is removed.
func OpenDir(path string) (*Dir, error) {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, err
	}
	lock, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	d := &Dir{path: path, lock: lock}
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		if errors.Is(err, syscall.EWOULDBLOCK) {
			err = errors.New("another process is writing this backup")
		}
		return nil, errors.Join(fmt.Errorf("%s: %w", path, err), d.Close())
	}
	if err := d.resume(); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// resume finds where the backup ends.
func (d *Dir) resume() error {
	entries, err := os.ReadDir(d.path)
	if err != nil {
		return err
	}
	left := 0
	for _, e := range entries {
		if e.Name() == "lost+found" { // the directory is the root of a volume
			continue
		}
		if !strings.HasPrefix(e.Name(), "."+newBase+"-") {
			left++
		} else if err := os.Remove(filepath.Join(d.path, e.Name())); err != nil {
			return err
		}
	}
	if left == 0 {
		return nil
	}
	all, err := chains(d.path)
	if err != nil {
		return err
	}
	files := all[len(all)-1]
	first, err := firstPage(files[0])
	if err != nil {
		return err
	}
	d.last, d.baseMillis = head(first, nil), first.TimeMillis
	if len(files) == 1 {
		return nil
	}
	return d.reopen(files[len(files)-1])
}

// reopen goes on in the last file.
func (d *Dir) reopen(path string) error {
	pages := &Pages{files: []string{path}}
	defer pages.Close()
	for {
		p, err := pages.read()
		switch {
		case errors.Is(err, io.EOF):
			return d.append(path, pages.r)
		case errors.Is(err, ErrCut) && pages.mayBeCut():
			whole := int64(0)
			if pages.r != nil {
				whole = pages.r.whole
			}
			pages.Close()
			if whole == 0 { // and then it has nothing
				return errors.Join(os.Remove(path), d.resume())
			}
			return errors.Join(os.Truncate(path, whole), d.resume())
		case err != nil:
			return fmt.Errorf("%s: %w", path, err)
		}
		d.last = head(p, d.last)
	}
}

// append goes on in a file that r has read to its end.
func (d *Dir) append(path string, r *Reader) (err error) {
	if _, err := fmt.Sscanf(filepath.Base(path), "%d", &d.after); err != nil {
		return fmt.Errorf("%s: its name does not begin with a revision", path)
	}
	if d.f, err = os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0); err != nil {
		return err
	}
	d.size, d.buf = r.whole, bufio.NewWriterSize(d.f, writeBufferBytes)
	d.w = &Writer{w: io.MultiWriter(d.buf, r.sum), sum: r.sum, begun: true}
	return nil
}

// Last is the revision, time, term and cluster with which the backup ends; nil: it has no
// base.
func (d *Dir) Last() *kvpb.BackupPage { return d.last }

// newBase begins the names of files that are to become a base.
const newBase = "new-base"

// NewBase begins a store as of another revision. Give it to Begin when it has all pages.
func (d *Dir) NewBase() (*File, error) { return Create(filepath.Join(d.path, newBase)) }

// Begin has the backup begin anew with a base.
func (d *Dir) Begin(f *File, is *Summary) error {
	f.f.Path = filepath.Join(d.path, fmt.Sprintf("%020d%s", is.Revision, baseFile))
	if err := d.makeRoom(f, is.Revision); err != nil {
		return err
	}
	if err := f.Finish(); err != nil {
		return err
	}
	first, err := firstPage(f.f.Path)
	if err != nil {
		return err
	}
	d.last, d.baseMillis = head(first, nil), first.TimeMillis
	return d.end()
}

// makeRoom lets a new base replace the files of its own revision, which have no events: it
// would sort before them.
func (d *Dir) makeRoom(f *File, revision int64) error {
	if d.last.GetRevision() != revision {
		return nil
	}
	f.replaces = true
	if d.f == nil || d.after != revision {
		return nil
	}
	return errors.Join(os.Remove(d.f.Name()), d.end(), atomicfile.SyncDir(d.path))
}

// Add goes on with a page, which is on the disk when it returns.
func (d *Dir) Add(p *kvpb.BackupPage) error {
	if err := d.Append(p); err != nil {
		return err
	}
	return d.Sync()
}

// Append is Add for a page that is on the disk only after the next Sync. After an error of
// either, close the directory and open it again.
func (d *Dir) Append(p *kvpb.BackupPage) error {
	if d.f != nil && d.size+d.added > fileBytesMax && d.last.Revision > d.after {
		if err := d.end(); err != nil {
			return err
		}
	}
	if d.f == nil {
		if err := d.create(); err != nil {
			return err
		}
	}
	if err := d.w.Add(p); err != nil {
		return d.undo(err)
	}
	d.added += int64(proto.Size(p))
	d.last = head(p, d.last)
	return nil
}

// Sync puts the pages that were appended on the disk.
func (d *Dir) Sync() error {
	if d.added == 0 {
		return nil
	}
	if err := errors.Join(d.w.Close(), d.buf.Flush(), d.f.Sync()); err != nil {
		return d.undo(err)
	}
	size, err := d.f.Seek(0, io.SeekEnd)
	d.size, d.added = size, 0
	return err
}

// undo removes what follows the last trailer after a write has failed: the disk may be full.
func (d *Dir) undo(err error) error {
	d.added = 0
	return errors.Join(err, d.f.Truncate(d.size))
}

// create begins a file of what follows.
func (d *Dir) create() (err error) {
	d.after = d.last.Revision
	path := filepath.Join(d.path, fmt.Sprintf("%020d%s", d.after, eventsFile))
	if d.f, err = os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL|os.O_APPEND, 0o600); err != nil {
		return err
	}
	d.size, d.buf = 0, bufio.NewWriterSize(d.f, writeBufferBytes)
	if d.w, err = NewWriter(d.buf); err != nil {
		return err
	}
	return atomicfile.SyncDir(d.path)
}

// end ends the file that is written to.
func (d *Dir) end() error {
	if d.f == nil {
		return nil
	}
	err := errors.Join(d.Sync(), d.f.Close())
	d.f = nil
	return err
}

// Close ends the writing.
func (d *Dir) Close() error { return errors.Join(d.end(), d.lock.Close()) }
