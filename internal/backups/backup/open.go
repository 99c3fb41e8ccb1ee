package backup

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/system/archive"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const (
	baseFile   = ".base"
	eventsFile = ".events"
)

// Until is the moment up to which a backup is read: a revision or a time. The zero value means the backup's end.
type Until struct {
	Revision int64
	Time     time.Time
	// Earliest, if set, accepts a backup that ends between Earliest and Time, such as during the second that a user has named.
	Earliest time.Time
	// Approximate accepts a nearby state where the exact one is unknown, instead of ErrInexact.
	Approximate bool
}

// passed reports whether the page p ends after the revision or time u.
func (u Until) passed(p *kvpb.BackupPage) bool {
	return (u.Revision > 0 && p.Revision > u.Revision) || (!u.Time.IsZero() && p.TimeMillis > u.Time.UnixMilli())
}

// Pages reads and verifies the pages of a backup in their order, from one file or from the directory of a continuous backup. The
// first pages are the base: the store at one revision. Each page with events continues where the previous page ended. Within a
// page, the leases apply before the events, and the journal entry after them.
type Pages struct {
	until truncator
	files []string // the files that have not been read completely
	parts []Part   // all files, if they are from OpenParts
	file  io.ReadCloser
	r     *Reader
	last  *kvpb.BackupPage // the last page that was read, without its contents
	bytes int64            // of the files that were read
	// passed means that the directory has a newer .base file than the one that is being read.
	passed bool
	// newer means that one of the pages read so far was from cluster version 3 or later. lacking is the result of LacksJournal.
	newer, lacking bool
}

// LacksJournal reports whether the pages read so far include changes from cluster version 3 that were recorded without the
// cluster's journal, as older releases record them. In that case, the backup lacks the changes of retention rules and buckets
// that were made after its base.
func (b *Pages) LacksJournal() bool { return b.lacking }

// Open opens a file, or the directory of a followed backup.
func Open(path string, until Until) (*Pages, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	b := &Pages{until: truncator{Until: until}, files: []string{path}}
	if info.IsDir() {
		if b.files, b.passed, err = chain(path, until); err != nil {
			return nil, err
		}
	}
	return b, nil
}

// chain returns the .base file and the .events files from which the state at until is read. It picks the newest base that is not
// after until, or else the oldest base. passed reports that the directory has a newer base than the one picked.
func chain(dir string, until Until) (files []string, passed bool, err error) {
	all, err := chains(dir)
	if err != nil {
		return nil, false, err
	}
	n := len(all) - 1
	for ; n > 0; n-- {
		first, err := firstPage(all[n][0])
		if err != nil {
			return nil, false, err
		}
		if !until.passed(first) {
			break
		}
	}
	return all[n], n < len(all)-1, nil
}

// chains lists the files of a directory in chains. Each chain is a base, followed by its .events files.
func chains(dir string) (all [][]string, err error) {
	entries, err := os.ReadDir(dir) // in the order of their names
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		switch kind := filepath.Ext(path); {
		case compressedPart(path):
			return nil, fmt.Errorf("%s is compressed: decompress the files of a continuous backup first", path)
		case kind == baseFile:
			all = append(all, []string{path})
		case kind == eventsFile && all != nil:
			all[len(all)-1] = append(all[len(all)-1], path)
		case kind == eventsFile:
			return nil, fmt.Errorf("%s: the preceding base file REVISION%s is missing", path, baseFile)
		}
	}
	if all == nil {
		return nil, fmt.Errorf("%s: %w: it has no file REVISION%s", dir, ErrForeign, baseFile)
	}
	return all, nil
}

// compressedPart reports whether a file of a followed backup exists only compressed.
// Skipping it would end the backup early without an error.
func compressedPart(path string) bool {
	plain := strings.TrimSuffix(path, filepath.Ext(path))
	if !slices.Contains([]string{".gz", ".zst", ".xz", ".bz2", ".lz4"}, filepath.Ext(path)) ||
		(filepath.Ext(plain) != baseFile && filepath.Ext(plain) != eventsFile) {
		return false
	}
	_, err := os.Stat(plain)
	return err != nil
}

func firstPage(path string) (*kvpb.BackupPage, error) {
	b := &Pages{files: []string{path}}
	defer b.Close()
	return b.Next()
}

// Close ends the reading.
func (b *Pages) Close() {
	if b.file != nil {
		if b.r != nil {
			b.bytes += b.r.read
		}
		_ = b.file.Close() // it was only read
		b.file = nil
	}
}

// Next returns the next page. It returns io.EOF after the last page up to the requested moment.
func (b *Pages) Next() (*kvpb.BackupPage, error) {
	for len(b.files) > 0 {
		p, err := b.read()
		switch {
		case err == io.EOF, errors.Is(err, ErrCut) && b.mayBeCut():
			b.Close()
			b.files = b.files[1:]
			continue
		case err != nil && strings.HasPrefix(err.Error(), b.files[0]+": "):
			return nil, err
		case err != nil:
			return nil, fmt.Errorf("%s: %w", b.files[0], err)
		}
		return b.take(p)
	}
	return nil, b.until.end(b.last)
}

// read returns the next page of the first of the remaining files.
func (b *Pages) read() (p *kvpb.BackupPage, err error) {
	if b.file == nil {
		file, err := b.open()
		if err != nil {
			return nil, err
		}
		b.file = file
		var contents io.Reader = b.file
		if !b.inEvents() { // .events files are never compressed, since they are appended to
			if contents, _, err = archive.Open(b.file, func(header []byte) bool { return bytes.HasPrefix(header, []byte(magic)) }); err != nil {
				return nil, err
			}
		}
		if b.r, err = NewReader(contents); err != nil {
			return nil, err
		}
		if after, ok := strings.CutSuffix(filepath.Base(b.files[0]), eventsFile); ok && b.last != nil && b.parts == nil {
			if n, err := strconv.ParseInt(after, 10, 64); err != nil || n != b.last.Revision {
				return nil, fmt.Errorf("it does not continue the previous file, which ends at revision %d: a file is missing, or the files belong to different backups", b.last.Revision)
			}
		}
	}
	if p, err = b.r.Next(); err != nil || b.last == nil {
		return p, err
	}
	switch {
	case p.ClusterId != b.last.ClusterId:
		return nil, fmt.Errorf("it belongs to cluster %x, but the preceding pages belong to cluster %x", p.ClusterId, b.last.ClusterId)
	case p.ClusterUid != "" && b.last.ClusterUid != "" && p.ClusterUid != b.last.ClusterUid:
		return nil, fmt.Errorf("it belongs to cluster %s, but the preceding pages belong to cluster %s", p.ClusterUid, b.last.ClusterUid)
	case p.Revision < b.last.Revision, len(p.Events) > 0 && p.Events[0].GetKv().GetModRevision() <= b.last.Revision:
		return nil, fmt.Errorf("%w: a page of revision %d follows one of %d", ErrDamaged, p.Revision, b.last.Revision)
	}
	for i, e := range append(slices.Clip(p.Entries), p.Entry) {
		if want := b.last.NextEntry + uint64(i); e != nil && e.Number != want {
			return nil, fmt.Errorf("%w: found journal entry %d, expected entry %d", ErrDamaged, e.Number, want)
		}
	}
	return p, nil
}

// take returns the part of a page up to the requested revision or time (see Until).
func (b *Pages) take(p *kvpb.BackupPage) (_ *kvpb.BackupPage, err error) {
	inBase := b.last == nil || (!b.inEvents() && len(p.Events) == 0 && p.Revision == b.last.Revision)
	read := head(p, b.last) // copied first, because until.cut may modify p
	if b.last == nil && b.until.passed(p) {
		return nil, fmt.Errorf("the backup begins after that point, with %s", moment(p))
	} else if !inBase {
		if p, err = b.until.cut(p, b.last); err != nil {
			b.files, b.until = nil, truncator{}
			return nil, err
		}
	}
	b.newer = b.newer || p.NextEntry != 0 || (len(p.Events) > 0 && p.Events[len(p.Events)-1].GetKv().GetTimeNanos() != 0)
	b.lacking = b.lacking || (b.newer && p.NextEntry == 0)
	if p.Auth != nil {
		b.until.auth = p.Auth.Revision
	}
	b.last = read
	if b.until.reached && b.until.final == nil {
		b.files = nil
	}
	return p, nil
}

// head returns a copy of the page p without its contents. Older programs write no cluster UID; the result then has the UID of the
// previous page, before. before may be nil.
func head(p, before *kvpb.BackupPage) *kvpb.BackupPage {
	uid := cmp.Or(p.ClusterUid, before.GetClusterUid())
	return &kvpb.BackupPage{
		Revision: p.Revision, TimeMillis: p.TimeMillis, ClusterId: p.ClusterId, ClusterUid: uid, Term: p.Term,
		NextEntry: p.NextEntry, LeasesJournaled: p.LeasesJournaled,
	}
}

func moment(p *kvpb.BackupPage) string {
	return fmt.Sprintf("revision %d of %s", p.Revision, timeText(p.TimeMillis))
}

// mayBeCut reports whether the current file may have been cut off by a crash. That is possible only for the last .events file of
// a directory, and only if it does not end with a trailer.
func (b *Pages) mayBeCut() bool {
	file, local := b.file.(*os.File)
	if !local || b.parts != nil || b.passed || len(b.files) > 1 || !b.inEvents() {
		return false
	}
	info, err := file.Stat()
	if err != nil || info.Size() < int64(trailerBytes) {
		return err == nil
	}
	word := make([]byte, len(sealed)-4)
	_, err = file.ReadAt(word, info.Size()-int64(trailerBytes)+4)
	return err == nil && string(word) != sealed[4:]
}
