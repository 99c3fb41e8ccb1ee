package continuous

import (
	"context"
	"log/slog"
	"time"

	"github.com/kvorum/kvorum/internal/backups"
	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/internal/backups/segments"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Draft is a full backup that is being written.
type Draft interface {
	AddEncoded(page []byte) error
	Finish() error
	// Abandon removes the draft unless it is finished. Always call it last.
	Abandon()
}

// destination stores a continuous backup. Append adds a page, Sync saves the pages if that is due, and
// Flush saves them now. Last and Saved return where the appended and the saved pages end, or nil without
// a base. segments.Writer documents the other methods.
type destination interface {
	Last() *kvpb.BackupPage
	Saved() *kvpb.BackupPage
	Failure() error
	Append(*kvpb.BackupPage) error
	Sync() error
	Flush() error
	BaseDue(every time.Duration) bool
	NeedsBase() bool
	Close() error

	newBase() (Draft, error)
	prune(keep int) (removed int, err error)
}

func openDestination(ctx context.Context, location string, o Options, log *slog.Logger, progress func()) (destination, error) {
	w, err := backups.OpenSegments(ctx, location, segments.Options{Recipients: o.Recipients, Every: o.SegmentEvery, Log: log, Progress: progress})
	if err != nil || w != nil {
		return inSegments{w}, err
	}
	dir, err := backup.OpenDir(location)
	return inFiles{dir}, err
}

// inSegments is a backup in S3, or an encrypted one.
type inSegments struct{ *segments.Writer }

func (d inSegments) newBase() (Draft, error) { return d.NewBase() }

func (d inSegments) prune(keep int) (int, error) { return d.Prune(keep), nil }

// inFiles is a local backup without encryption. Its files are appended to, and every Sync makes all pages durable.
type inFiles struct{ *backup.Dir }

func (d inFiles) Saved() *kvpb.BackupPage { return d.Last() }
func (d inFiles) Failure() error          { return nil }
func (d inFiles) Flush() error            { return d.Sync() }
func (d inFiles) NeedsBase() bool         { return false }

func (d inFiles) newBase() (Draft, error) {
	f, err := d.NewBase()
	return &baseFile{File: f, dir: d.Dir}, err
}

func (d inFiles) prune(keep int) (int, error) {
	if keep == 0 {
		return 0, nil
	}
	return d.Prune(keep)
}

// baseFile is the Draft of a base in a local directory. Its first page says where the chain begins.
type baseFile struct {
	*backup.File
	dir   *backup.Dir
	first backup.Summary // of the first page
}

func (b *baseFile) AddEncoded(page []byte) error {
	if b.first.Revision == 0 {
		if err := b.first.AddEncoded(page); err != nil {
			return err
		}
	}
	return b.File.AddEncoded(page)
}

func (b *baseFile) Finish() error { return b.dir.Begin(b.File, &b.first) }
