package backupcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/kvorum/kvorum/internal/backups"
	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/internal/backups/encryption"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/continuous"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
	"github.com/kvorum/kvorum/tools/kvorum/internal/term"
)

// savesMax bounds the attempts of a save or export whose revision is compacted before it ends.
const savesMax = 5

const progressEvery = 200 * time.Millisecond

func saveSnapshot(ctx context.Context, s *subcommand.Session, file string, to encryption.Recipients) error {
	var opts []client.Option
	if s.Alone {
		opts = append(opts, client.GivenServersOnly())
	}
	c, err := s.Connect(ctx, opts...)
	if err != nil {
		return err
	}
	began := time.Now()
	var done backup.Summary
	var saved *backups.File
	if file == "-" {
		if err := restrictToOwner(s.Out); err != nil && len(to) == 0 {
			return fmt.Errorf("other users could read the backup: create the file after umask 077, or use --encrypt-to: %w", err)
		}
		err = writeSnapshot(s, ctx, c, to)
	} else {
		done, err = saveNew(s, ctx, c, save{hold: !s.Alone}, func() (_ continuous.Draft, err error) {
			saved, err = backups.Create(ctx, file, to)
			return saved, err
		})
	}
	if err != nil {
		return err
	}
	if !s.Alone {
		continuous.ReportSaved(ctx, c)
	}
	if file == "-" {
		return nil
	}
	_, err = fmt.Fprintf(s.Out, "%s has %d keys in %s as of revision %d, saved in %v\n",
		file, done.Keys, subcommand.Size(uint64(saved.Size())), done.Revision, time.Since(began).Round(10*time.Millisecond))
	return err
}

// restrictToOwner removes the permissions of group and others from a file that the shell
// has created for stdout.
func restrictToOwner(out io.Writer) error {
	f, ok := out.(*os.File)
	if !ok {
		return nil
	}
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() || info.Mode().Perm()&0o077 == 0 {
		return err
	}
	return f.Chmod(info.Mode().Perm() &^ 0o077)
}

// save says how a backup is taken. The zero value takes the newest revision.
type save struct {
	revision int64                       // 0 for the newest
	hold     bool                        // make the nodes keep that revision's history, however slow the destination is
	progress func()                      // called for each page, if not nil
	check    func(*backup.Summary) error // called before the file is finished, if not nil
}

// saveNew writes a full backup to a new file. If its revision is compacted before it ends, it starts again at a newer revision,
// unless how.revision is set.
func saveNew(s *subcommand.Session, ctx context.Context, c *client.Client, how save, create func() (continuous.Draft, error)) (done backup.Summary, err error) {
	for n := 1; ; n++ {
		f, err := create()
		if err != nil {
			return done, err
		}
		if done, err = writePages(s, ctx, c, how, f); err == nil && how.check != nil {
			err = how.check(&done)
		}
		if err == nil {
			err = f.Finish()
		}
		f.Abandon()
		if !errors.Is(err, client.ErrCompacted) || n == savesMax || how.revision != 0 {
			return done, err
		}
		fmt.Fprintf(s.Err, "kvorum: revision %d was compacted during the backup: restarting at a newer revision\n", done.Revision)
	}
}

// writeSnapshot writes a backup to stdout. Unlike saveNew, it cannot start again after a compaction.
func writeSnapshot(s *subcommand.Session, ctx context.Context, c *client.Client, to encryption.Recipients) error {
	f, err := backups.Stream(s.Out, to)
	if err != nil {
		return err
	}
	if _, err = writePages(s, ctx, c, save{hold: !s.Alone}, f); err != nil {
		return err
	}
	return f.Finish()
}

// writePages writes all pages of a backup, and shows the progress on a terminal.
func writePages(s *subcommand.Session, ctx context.Context, c *client.Client, how save, w continuous.Draft) (done backup.Summary, err error) {
	var shown time.Time
	if on, ok := s.Err.(term.Writer); ok {
		defer fmt.Fprint(on.Writer, "\r\x1b[K")
	}
	var ask *kvpb.BackupRequest
	if s.Alone {
		if ask, err = backupOfOne(ctx, c); err != nil {
			return done, err
		}
	}
	if how.revision != 0 {
		ask = &kvpb.BackupRequest{Revision: how.revision}
	}
	release := func() {}
	defer func() { release() }()
	err = c.Backup(ctx, ask, func(page []byte) error {
		if how.progress != nil {
			how.progress()
		}
		if err := done.AddEncoded(page); err != nil {
			return err
		}
		if how.hold && done.Bytes == 0 && done.Keys < done.Count { // this is the first of several pages, so the backup may take long
			release = continuous.HoldHistory(ctx, c, done.Revision)
		}
		if err := w.AddEncoded(page); err != nil {
			return err
		}
		done.Bytes += int64(len(page))
		if on, ok := s.Err.(term.Writer); ok && time.Since(shown) > progressEvery {
			shown = time.Now()
			fmt.Fprintf(on.Writer, "\r\x1b[K%d of %d keys, %s", done.Keys, done.Count, subcommand.Size(uint64(done.Bytes)))
		}
		return nil
	})
	switch {
	case ctx.Err() != nil:
		return done, continuous.ErrInterrupted
	case err != nil:
		return done, err
	}
	return done, done.Whole()
}
