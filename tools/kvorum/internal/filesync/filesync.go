// Package filesync keeps the files of a directory at one revision of a prefix: a file for each
// key, or rendered templates.
//
// An update is first planned and checked. Its files are then written under temporary names, committed to a journal, and installed
// by renames. One reload follows. A failure before the commit changes nothing. If the process is killed after the commit, the
// next start completes the update and its reload, even without the cluster. The journal also records the files whose content came
// from their key, and kvorum sync deletes no other files.
//
// Syncer makes such updates for a directory. Single updates one file without a journal, and Schedule decides when either of them
// runs.
package filesync

import (
	"context"
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/tools/kvorum/internal/hook"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyfile"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyset"
	"github.com/kvorum/kvorum/tools/kvorum/internal/render"
)

// Config says what is synchronised.
type Config struct {
	Prefix, Dir   string     // Prefix may be empty if there are templates
	Others        []string   // further prefixes that templates read
	Keys          []string   // single keys that templates read
	Templates     []Template // if empty, there is one file for each key
	Attributes    keyfile.FileAttributes
	Check, Reload hook.Command
	AllowEmpty    bool
	Logf          func(format string, args ...any)
}

// Prefixes returns all prefixes that are read.
func (c Config) Prefixes() []string {
	if c.Prefix == "" {
		return c.Others
	}
	return append([]string{c.Prefix}, c.Others...)
}

// Template is a template with the name of its output below the directory.
type Template struct {
	*render.Template
	Name   string
	Folder bool // the output is a directory, whose files the template names; its Name may be "."
}

// Syncer owns a directory. It is not safe for concurrent use.
type Syncer struct {
	Config
	dir       *dir
	installed keyset.Set // the keys of the last update; nil at the start and after a failure, so that all files are compared
}

// Open locks the directory.
func Open(c Config) (*Syncer, error) {
	d, err := openDir(c.Dir, c.Attributes)
	if err != nil {
		return nil, err
	}
	return &Syncer{Config: c, dir: d}, nil
}

// Close unlocks the directory.
func (s *Syncer) Close() { s.dir.close() }

// Recover completes the update and the reload that an earlier process left unfinished.
func (s *Syncer) Recover(ctx context.Context) error {
	if s.dir.journal.pending != nil {
		s.Logf("completing an interrupted update")
	}
	if err := s.dir.repair(); err != nil {
		return err
	}
	return s.reload(ctx)
}

// Update brings the directory to a set of keys, and reloads if files have changed since the last reload.
func (s *Syncer) Update(ctx context.Context, next keyset.Set) error {
	if err := s.dir.checkLock(); err != nil {
		return err
	}
	err := s.update(ctx, next)
	s.installed = next
	if err != nil {
		outcome := "the files are unchanged"
		if s.dir.journal.pending != nil {
			outcome = "the update is incomplete"
		}
		s.installed, err = nil, fmt.Errorf("%s: %w", outcome, err)
	}
	return errors.Join(err, s.reload(ctx))
}

func (s *Syncer) update(ctx context.Context, next keyset.Set) error {
	if s.installed == nil {
		if err := s.dir.repair(); err != nil {
			return err
		}
	}
	files, err := s.output(next)
	if err != nil {
		return err
	}
	p, err := s.dir.plan(files)
	if err != nil {
		return err
	}
	if s.Check.Line != "" {
		if err := s.dir.stage(files, s.installed == nil); err != nil {
			return errors.Join(err, s.dir.discard())
		}
	}
	changes := len(p.Write) + len(p.Delete)
	if changes > 0 {
		if err := s.dir.check(ctx, s.Check, p); err != nil {
			return err
		}
	}
	if changes+len(p.Release)+len(p.Adopt) > 0 {
		if err := s.dir.commit(p); err != nil {
			return errors.Join(err, s.dir.discard())
		}
		if err := s.dir.install(); err != nil {
			return err
		}
	}
	if s.installed == nil { // files is complete
		if err := s.Attributes.OpenUp(s.dir.root, writtenNames(files)); err != nil {
			return err
		}
	}
	for _, k := range p.kept {
		s.Logf("%q has no key but stays: %s", k.name, k.reason)
	}
	if changes > 0 || s.installed == nil {
		s.Logf("revision %d: %d written, %d deleted", next.Revision(), len(p.Write), len(p.Delete))
	}
	return nil
}

// reload runs the reload command if it is due. ctx does not interrupt it, because a program must not be left half reloaded.
func (s *Syncer) reload(ctx context.Context) error {
	if j := s.dir.journal; !j.reloadDue || j.pending != nil {
		return nil
	}
	if err := s.Reload.Run(context.WithoutCancel(ctx), "KVORUM_DIR="+s.dir.path); err != nil {
		return err
	}
	return s.dir.journal.append(record{ReloadDue: new(false)})
}
