package filesync

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"sync"

	"github.com/kvorum/kvorum/tools/kvorum/internal/keyfile"
)

// syncBatch is the number of files that are synced concurrently.
const syncBatch = 64

func tempName(sequence uint64, i int) string { return fmt.Sprintf("%s/%d.%d", tempPath, sequence, i) }

// repair completes an update that was interrupted after its commit record was written to the journal, and discards an update that
// was interrupted before that.
func (d *dir) repair() error {
	if err := d.discard(); err != nil { // frees the space that the journal may need
		return err
	}
	// Rewrite the journal before the reset. After a failed append, the file may contain a commit record whose temporary files are
	// removed below.
	if err := d.journal.compact(); err != nil {
		return err
	}
	if d.journal.pending != nil {
		if err := d.install(); err != nil {
			return err
		}
	}
	return d.reset(tempPath)
}

// discard removes the files of an update that has failed, so that they do not fill the disk. It keeps those that a commit record
// may need. The next update must begin with repair.
func (d *dir) discard() error {
	err := d.root.RemoveAll(stagedPath)
	if d.journal.pending == nil && !d.journal.doubtful {
		err = errors.Join(err, d.root.RemoveAll(tempPath))
	}
	return err
}

// reset replaces name with an empty directory.
func (d *dir) reset(name string) error {
	if err := d.root.RemoveAll(name); err != nil {
		return err
	}
	if err := d.root.Mkdir(name, 0o700); err != nil {
		return err
	}
	return syncPath(d.root, statePath)
}

// commit makes the new files durable, and then records that they will be installed.
func (d *dir) commit(p *plan) error {
	for first := 0; first < len(p.Write); first += syncBatch {
		errs := make([]error, min(syncBatch, len(p.Write)-first))
		var syncs sync.WaitGroup
		for k := range errs {
			i := first + k
			f, err := d.attributes.Create(d.root, tempName(p.Sequence, i), p.data[i], p.replaced[i])
			if err != nil {
				errs[k] = fmt.Errorf("cannot write %q: %w", p.Write[i].Name, err)
				break
			}
			syncs.Go(func() { errs[k] = errors.Join(f.Sync(), f.Close()) })
		}
		syncs.Wait()
		if err := errors.Join(errs...); err != nil {
			return err
		}
	}
	if err := errors.Join(syncPath(d.root, tempPath), d.beforeStep()); err != nil {
		return err
	}
	return d.journal.append(record{Commit: &p.commit})
}

// install carries out the journal's pending commit: it deletes files and renames the new ones into place. It can be repeated
// after a crash at any point.
func (d *dir) install() error {
	c := d.journal.pending
	for _, f := range c.Delete {
		if _, ours := d.written(f); ours {
			if err := d.step(func() error { return d.root.Remove(string(f.Name)) }); err != nil && !isMountPoint(err) {
				return err
			}
		}
	}
	removed := d.removeEmptyDirs(c)
	for i, f := range c.Write {
		if err := d.step(func() error { return d.rename(tempName(c.Sequence, i), string(f.Name)) }); err != nil {
			return fmt.Errorf("cannot write %q: %w", f.Name, err)
		}
	}
	changed := parentsOf(slices.Concat(c.Write, c.Delete))
	for _, dir := range removed {
		delete(changed, dir)
	}
	changed["."] = true
	for dir := range changed {
		if err := syncPath(d.root, string(dir)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return d.step(func() error { return d.journal.append(record{Installed: true, Rmdir: removed}) })
}

func (d *dir) step(do func() error) error {
	if err := d.beforeStep(); err != nil {
		return err
	}
	return do()
}

func (d *dir) rename(temp, target string) error {
	if _, err := d.root.Lstat(temp); errors.Is(err, fs.ErrNotExist) {
		return nil // it was already renamed before a crash
	}
	if err := d.attributes.MkdirAll(d.root, path.Dir(target)); err != nil {
		return err
	}
	return replace(d.root, temp, target)
}

// removeEmptyDirs removes the directories that kvorum sync created, and that the commit c has emptied or replaces with a file. It
// returns the directories that are gone.
func (d *dir) removeEmptyDirs(c *commit) (removed []name) {
	candidates, needed := parentsOf(c.Delete), parentsOf(c.Write)
	for _, f := range c.Write {
		candidates[f.Name] = true
		if d.journal.dirs[f.Name] {
			_ = keyfile.WalkDir(d.root, string(f.Name), func(below string, _ fs.DirEntry) error { // if this fails, the rename reports what is in its way
				candidates[name(below)] = true
				return nil
			})
		}
	}
	for _, dir := range slices.Backward(slices.Sorted(maps.Keys(candidates))) {
		if !d.journal.dirs[dir] || needed[dir] {
			continue
		}
		if info, err := d.root.Lstat(string(dir)); err != nil || !info.IsDir() || d.root.Remove(string(dir)) == nil {
			removed = append(removed, dir)
		}
	}
	return removed
}

func parentsOf(files []owned) map[name]bool {
	parents := map[name]bool{}
	for _, f := range files {
		for parent := range keyfile.ParentDirs(string(f.Name)) {
			parents[name(parent)] = true
		}
	}
	return parents
}
