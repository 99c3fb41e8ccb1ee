package backupcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/backups"
	"github.com/kvorum/kvorum/internal/backups/etcddb"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/kvorum/internal/migrate"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

func importFile(ctx context.Context, s *subcommand.Session, source, file string) error {
	b, err := createImported(ctx, file, s.Err)
	if err != nil {
		return err
	}
	defer b.Abandon()
	err = b.convert(etcdProgressEvery, func() error { return etcddb.Read(source, backups.ScratchDir(file), b.add, b.lost.Add) })
	if err != nil {
		return interrupted(ctx, fmt.Errorf("%s: %w", source, err))
	}
	if err := b.finish(); err != nil {
		return err
	}
	_, err = fmt.Fprintf(s.Out, "%s has %d keys as of revision %d\n", file, b.keys, b.revision)
	return err
}

// imported is a new backup file into which etcd's data is written.
type imported struct {
	*backups.File
	ctx      context.Context // canceling it interrupts the import
	keys     int
	revision int64
	verifier mvcc.Verifier
	warnings io.Writer
	lost     migrate.Losses
	mu       sync.Mutex // guards keys and warnings during convert
}

func createImported(ctx context.Context, path string, warnings io.Writer) (*imported, error) {
	// The file must outlive ctx, because Ctrl-C tells an import from a running etcd to finish the file.
	f, err := backups.Create(context.WithoutCancel(ctx), path, nil)
	return &imported{File: f, ctx: ctx, warnings: warnings}, err
}

const compactionNotice = "Unlike etcd by default, Kvorum compacts history after an hour. For clients that watch again from an old revision, " +
	"such as flannel, start the nodes with --auto-compaction-retention 0."

const etcdProgressEvery = 10 * time.Second

// convert calls read and prints its progress at the given interval. Afterwards it lists the data that could not be converted.
func (b *imported) convert(every time.Duration, read func() error) error {
	ctx, stop := context.WithCancel(b.ctx)
	var progress sync.WaitGroup
	progress.Go(func() {
		for began := time.Now(); wait.Sleep(ctx, every); {
			b.mu.Lock()
			step := "reading and sorting the snapshot"
			if b.keys > 0 {
				step = fmt.Sprint(b.keys, " keys are copied")
			}
			fmt.Fprintf(b.warnings, "importing for %v: %s\n", time.Since(began).Round(time.Second), step)
			b.mu.Unlock()
		}
	})
	err := read()
	stop()
	progress.Wait()
	if err != nil {
		return err
	}
	for _, line := range b.lost.Warnings() {
		fmt.Fprintln(b.warnings, "kvorum:", line)
	}
	fmt.Fprintln(b.warnings, compactionNotice)
	return nil
}

func (b *imported) add(p *kvpb.BackupPage) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.keys, b.revision = b.keys+len(p.Kvs), p.Revision
	p.Auth = normalizePermissions(p.Auth, b.warnings)
	return cmp.Or(b.ctx.Err(), unrestorable(b.verifier.Add(p)), b.Add(p))
}

// verify fails unless what was added so far can be restored.
func (b *imported) verify() error { return unrestorable(b.verifier.Complete()) }

// finish completes the file, if it can be restored.
func (b *imported) finish() error {
	if err := b.verify(); err != nil {
		return err
	}
	return b.Finish()
}

func unrestorable(err error) error {
	if err != nil {
		return fmt.Errorf("the data cannot be restored in Kvorum; change it in etcd and import again: %w", err)
	}
	return nil
}

// interrupted replaces err with a message about the interruption if ctx has ended.
func interrupted(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil {
		return errors.New("interrupted: no file was written")
	}
	return err
}
