package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/backup"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/libs/etcddb"
)

func importCommand() *command {
	fs := flagSet()
	var l etcdLogin
	l.flags(fs)
	var b bucketImport
	b.flags(fs)
	return &command{
		name: "import", args: "etcd SOURCE FILE | nats-kv URL BUCKET", summary: "convert etcd data to a backup, or copy a JetStream bucket", least: 3, most: 3, flags: fs,
		example: "kvorum import etcd snapshot.db etcd.backup\nkvorum import nats-kv nats://10.0.0.9:4222 config --source-creds app.creds",
		details: "etcd writes the new backup FILE with all keys, their revisions and versions, leases, users and roles. Restore\n" +
			"it with `kvorum-node restore`. SOURCE is one of:\n" +
			"  FILE        a snapshot from `etcdctl snapshot save`, or member/snap/db of a stopped etcd; may be gzipped\n" +
			"  URL,...     a running etcd, such as https://10.0.0.1:2379. After its snapshot, changes are recorded until\n" +
			"              Ctrl-C, or until there are none for --until-idle. Stop all writers before it ends\n\n" +
			"nats-kv copies the JetStream bucket BUCKET at URL into the running cluster, with its settings, history and\n" +
			"delete markers. Entries get new revisions. Repeat the command to continue after an interruption, or to copy\n" +
			"later changes. The --source-* flags apply to URL, the global flags to Kvorum.",
		run: func(ctx context.Context, s *session, args []string) error {
			switch {
			case args[0] == "nats-kv":
				return s.importBucket(ctx, &b, l, args[1], args[2])
			case args[0] != "etcd":
				return unknown("store", args[0], []string{"etcd", "nats-kv"}, "kvorum import --help")
			case b.given():
				return usagef("--on-conflict, --include-ephemeral and the --source-* flags apply only to nats-kv")
			case strings.Contains(args[1], "://"):
				return s.importLive(ctx, l, args[1], args[2])
			}
			return s.importFile(ctx, args[1], args[2])
		},
	}
}

func (s *session) importFile(ctx context.Context, source, file string) error {
	b, err := createImported(ctx, file, s.Err)
	if err != nil {
		return err
	}
	defer b.Abandon()
	if err := etcddb.Read(source, filepath.Dir(file), b.add); err != nil {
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
	*backup.File
	ctx      context.Context // its end interrupts the import
	keys     int
	revision int64
	verifier mvcc.Verifier
	warnings io.Writer
}

func createImported(ctx context.Context, path string, warnings io.Writer) (*imported, error) {
	f, err := backup.Create(path)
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
