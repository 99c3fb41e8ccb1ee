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

// fileBytesMax is the size at which a new .events file is started, so that each complete file can be copied elsewhere.
const fileBytesMax = 64 << 20

// writeBufferBytes is the size of a file's write buffer.
const writeBufferBytes = 64 << 10

// Dir is the directory of a continuous backup that is open for writing. Only one process can have it open.
type Dir struct {
	path       string
	lock       *os.File
	last       *kvpb.BackupPage // the last page, without its contents; nil until a .base file exists
	baseMillis int64            // the time of the newest .base file
	// f is the .events file that is being written, or nil. Its events begin after the revision d.after.
	f     *os.File
	w     *Writer
	buf   *bufio.Writer // between w and f
	size  int64         // the file's size up to the last trailer
	added int64         // about how many bytes were added after the last trailer
	after int64
}

// OpenDir opens the directory of a continuous backup to continue it, or creates the directory. It removes the incomplete last
// write that a crash may have left.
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

// reopen opens the last .events file for appending, and first cuts off an incomplete write.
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
			if whole == 0 { // the file has no complete write
				return errors.Join(os.Remove(path), d.resume())
			}
			return errors.Join(os.Truncate(path, whole), d.resume())
		case err != nil:
			return fmt.Errorf("%s: %w", path, err)
		}
		d.last = head(p, d.last)
	}
}

// append opens a file for appending after r has read it to its end.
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

// Last describes where the backup ends. The returned page has the last revision, time, term and cluster, but no contents. Last
// returns nil if the backup has no base (full copy of the store) yet.
func (d *Dir) Last() *kvpb.BackupPage { return d.last }

// newBase is the prefix of the names of temporary files that will become a .base file.
const newBase = "new-base"

// NewBase creates the file for a new base, which is a full copy of the store. Pass the file to Begin when all its pages have been
// added.
func (d *Dir) NewBase() (*File, error) { return Create(filepath.Join(d.path, newBase)) }

// Begin finishes f, a file from NewBase whose contents the Summary describes. Later pages continue from this new base.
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

// makeRoom lets the new base f replace existing files that are named after the same revision. An .events file with that revision
// has no events yet. It is removed because it would sort after the new base, and so be read as its continuation.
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

// Add appends a page, and returns when it is durable.
func (d *Dir) Add(p *kvpb.BackupPage) error {
	if err := d.Append(p); err != nil {
		return err
	}
	return d.Sync()
}

// Append is like Add, but the page is durable only after the next Sync. After an error of Append or Sync, close the directory and
// open it again.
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

// Sync makes the appended pages durable.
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

// undo truncates the file to its last trailer after a write has failed, for example because the disk is full.
func (d *Dir) undo(err error) error {
	d.added = 0
	return errors.Join(err, d.f.Truncate(d.size))
}

// create starts a new .events file.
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

// end syncs and closes the current .events file.
func (d *Dir) end() error {
	if d.f == nil {
		return nil
	}
	err := errors.Join(d.Sync(), d.f.Close())
	d.f = nil
	return err
}

// Close syncs the appended pages, and unlocks the directory.
func (d *Dir) Close() error { return errors.Join(d.end(), d.lock.Close()) }
