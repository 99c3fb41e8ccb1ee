package filesync

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"syscall"

	"github.com/kvorum/kvorum/tools/kvorum/internal/hook"
)

// stage applies file changes to the staging directory: a copy of the next output, which the --check command inspects. If complete
// is set, stage first empties that directory. Nothing is synced to disk, because the copy need not survive a crash.
func (d *dir) stage(files []file, complete bool) error {
	if complete {
		if err := d.reset(stagedPath); err != nil {
			return err
		}
	}
	for _, f := range files {
		for at := f.name; f.delete && at != "." && d.root.Remove(path.Join(stagedPath, at)) == nil; {
			at = path.Dir(at) // remove the parents too, up to the first directory that is not empty
		}
	}
	for _, f := range files {
		if at := path.Join(stagedPath, f.name); !f.delete {
			if err := errors.Join(d.root.MkdirAll(path.Dir(at), 0o700), d.root.WriteFile(at, f.data, 0o600)); err != nil {
				return fmt.Errorf("cannot stage %q: %w", f.name, err)
			}
		}
	}
	return nil
}

// check runs the --check command on the staging directory, a copy of the next output. While the command runs, that copy has
// symbolic links to the real directory's other files, so it looks as the real directory will after the plan. The links are
// removed afterwards, so that stage never writes through a link.
func (d *dir) check(ctx context.Context, command hook.Command, p *plan) error {
	if command.Line == "" {
		return nil
	}
	l := &linker{dir: d, plan: p, shrinking: parentsOf(p.Delete)}
	err := l.link(".")
	if err == nil {
		err = command.Run(ctx, "KVORUM_DIR="+filepath.Join(d.path, stagedPath))
	}
	for _, at := range l.added {
		err = errors.Join(err, d.root.RemoveAll(at))
	}
	return err
}

// linker adds links to the staging directory for the files that kvorum sync does not manage.
type linker struct {
	*dir
	plan      *plan
	shrinking map[name]bool // directories below which the plan deletes files
	added     []string
}

func (l *linker) link(dir string) error {
	entries, err := os.ReadDir(filepath.Join(l.path, dir))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil // the plan creates the directory
	} else if err != nil {
		return err
	}
	copies, err := os.ReadDir(filepath.Join(l.path, stagedPath, dir))
	if err != nil {
		return err
	}
	stagedDir := make(map[string]bool, len(copies))
	for _, e := range copies {
		stagedDir[e.Name()] = e.IsDir()
	}
	for _, e := range entries {
		at := path.Join(dir, e.Name())
		isDir, staged := stagedDir[e.Name()]
		switch {
		case isDir:
			err = l.link(at)
		case staged, at == statePath, l.plan.deleted[at]:
		default:
			err = l.add(at, e)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (l *linker) add(at string, e fs.DirEntry) error {
	staged, target := path.Join(stagedPath, at), filepath.Join(l.path, at)
	l.added = append(l.added, staged)
	if l.shrinking[name(at)] {
		if l.emptied(l.plan, at) {
			return nil
		}
		if err := l.root.Mkdir(staged, 0o700); err != nil {
			return err
		}
		return l.link(at)
	}
	if e.Type() == fs.ModeSymlink {
		// A relative link within the directory must lead to the new version of its target, so copy the link instead of pointing
		// to it.
		if to, err := l.root.Readlink(at); err == nil && !path.IsAbs(to) && filepath.IsLocal(path.Join(path.Dir(at), to)) {
			target = to
		}
	}
	return l.root.Symlink(target, staged)
}
