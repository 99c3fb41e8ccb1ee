package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/kvorum/kvorum/internal/backups"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/libs/etcddb"
	"github.com/kvorum/kvorum/tools/kvorum/internal/command"
)

func importFile(ctx context.Context, s *command.Session, source, file string) error {
	b, err := createImported(ctx, file, s.Err)
	if err != nil {
		return err
	}
	defer b.Abandon()
	if err := etcddb.Read(source, backups.ScratchDir(file), b.add); err != nil {
		return interrupted(ctx, fmt.Errorf("%s: %w", source, err))
	}
	if err := b.finish(); err != nil {
		return err
	}
	_, err = fmt.Fprintf(s.Out, "%s has %d keys as of revision %d\n", file, b.keys, b.revision)
	return err
}

// imported is a new backup of an etcd.
type imported struct {
	*backups.File
	ctx      context.Context // its end interrupts the import
	keys     int
	revision int64
	verifier mvcc.Verifier
	warnings io.Writer
}

func createImported(ctx context.Context, path string, warnings io.Writer) (*imported, error) {
	// A live import is finished after it was interrupted.
	f, err := backups.Create(context.WithoutCancel(ctx), path, nil)
	return &imported{File: f, ctx: ctx, warnings: warnings}, err
}

func (b *imported) add(p *kvpb.BackupPage) error {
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

// interrupted is what an error is called that comes from the end of a command's context.
func interrupted(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil {
		return errors.New("interrupted: no file was written")
	}
	return err
}
