package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/system/atomicfile"
)

// damageFile is the corruption marker: the JSON file DIR/DAMAGED. While it exists, the directory cannot be opened, because
// corruption that a full read has found may go unnoticed at the next start.
//
// The field Replace is set once the data is known to be available elsewhere. The data files are then moved into DIR/damaged, and
// the value of Replace becomes the identity of the emptied directory. The marker is written first and removed last. So after a
// crash between any two steps, the next Open finishes the replacement, and never mistakes the directory for a new one.
type damageFile struct {
	Reason  string        `json:"reason"`
	Since   time.Time     `json:"since"`
	Replace *IdentityFile `json:"replace,omitempty"`
	// Drop means that the data files are deleted instead of moved. They come from an unfinished rebuild, and DIR/damaged already
	// has the original files.
	Drop bool `json:"drop,omitempty"`
}

const (
	damageName = "DAMAGED"
	asideName  = "damaged"
)

// DamageFile is the path of the file that keeps a damaged directory from being
// opened.
func DamageFile(dir string) string { return filepath.Join(dir, damageName) }

// AsideDir is where Replace puts the damaged files of a directory.
func AsideDir(dir string) string { return filepath.Join(dir, asideName) }

// NoteDamage writes the corruption marker, unless it exists already.
func NoteDamage(dir, reason string) error {
	if found, err := readDamage(dir); err != nil || found != nil {
		return err
	}
	return writeDamage(dir, damageFile{Reason: reason, Since: time.Now().UTC()})
}

// overlapReason matches the corruption message that releases up to 0.3.0 report for overlapping change records. This release can
// read such records, so they are not corruption. This release's own error for missing changes must not match.
var overlapReason = regexp.MustCompile(`block \d+ of the changes of revision \d+ is missing`)

// HasOverlapMarker reports whether the corruption marker may be a false alarm of an earlier release: see overlapReason.
func HasOverlapMarker(dir string) bool {
	found, err := readDamage(dir)
	return err == nil && found != nil && found.Replace == nil && overlapReason.MatchString(found.Reason)
}

// ClearDamage removes the corruption marker.
func ClearDamage(dir string) error {
	if err := os.Remove(DamageFile(dir)); err != nil {
		return fmt.Errorf("badgerstore: remove the corruption marker: %w", err)
	}
	return SyncDir(dir)
}

// Replace moves the files of a corrupt directory to AsideDir, and reinitializes the directory with the membership m. If AsideDir
// exists already, it is kept, and the current files are deleted: they come from an unfinished rebuild. The node must have another
// source for its data, and nobody may have the directory open.
func Replace(dir string, id Identity, m roster.Membership) error {
	lock, err := LockDir(dir)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Release() }()
	found, err := readDamage(dir)
	if err != nil {
		return err
	}
	next := &IdentityFile{Identity: id, Membership: m}
	file := damageFile{Reason: m.Reason, Since: time.Now().UTC(), Replace: next}
	if found != nil && found.Replace != nil {
		file.Drop = found.Drop // an earlier Replace was interrupted
	} else {
		_, err := os.Stat(AsideDir(dir))
		file.Drop = err == nil
	}
	if err := writeDamage(dir, file); err != nil {
		return err
	}
	return SettleDamage(dir, id)
}

// SettleDamage returns an error if the directory is marked as corrupt. If Replace has begun, it finishes the replacement instead.
func SettleDamage(dir string, want Identity) error {
	found, err := readDamage(dir)
	if err != nil || found == nil {
		return err
	}
	next := found.Replace
	if next == nil {
		return Corruptf(dir, "found at %s: %s", found.Since.Format(time.RFC3339), found.Reason)
	}
	if next.Identity != want {
		return fmt.Errorf("%w: %s is being rebuilt as node %q of cluster %016x", ErrOtherNode, dir, next.Name, next.ClusterID)
	}
	if err := setAside(dir, found.Drop); err != nil {
		return fmt.Errorf("badgerstore: move the corrupt files aside: %w", err)
	}
	if err := WriteIdentity(dir, *next); err != nil {
		return err
	}
	return ClearDamage(dir)
}

// setAside moves the identity file, the Raft log and the state directories to AsideDir. If drop is set, it deletes them instead.
func setAside(dir string, drop bool) error {
	aside := AsideDir(dir)
	if err := os.MkdirAll(aside, 0o700); err != nil {
		return err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		name := e.Name()
		if name != "IDENTITY" && name != "log" && !strings.HasPrefix(name, "state-") {
			continue
		}
		from, to := filepath.Join(dir, name), filepath.Join(aside, name)
		if _, missing := os.Stat(to); drop || missing == nil {
			err = os.RemoveAll(from) // never overwrite what was set aside earlier
		} else {
			err = os.Rename(from, to)
		}
		if err != nil {
			return err
		}
	}
	return errors.Join(SyncDir(aside), SyncDir(dir))
}

func readDamage(dir string) (*damageFile, error) {
	raw, err := os.ReadFile(DamageFile(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("badgerstore: read the corruption marker: %w", err)
	}
	var file damageFile
	if err := json.Unmarshal(raw, &file); err != nil {
		// Even an unreadable marker marks the directory as corrupt.
		return &damageFile{Reason: fmt.Sprintf("the file %s is not readable: %v", DamageFile(dir), err)}, nil
	}
	return &file, nil
}

func writeDamage(dir string, file damageFile) error {
	raw, err := json.Marshal(file)
	if err != nil {
		return err
	}
	if err := atomicfile.Replace(DamageFile(dir), append(raw, '\n')); err != nil {
		return fmt.Errorf("badgerstore: write the corruption marker: %w", err)
	}
	return nil
}
