package keyfile

import (
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"strconv"
	"strings"
	"syscall"
)

// FileAttributes are the mode and owner of written files. A nil field is taken from the file that is replaced. If there is none, the
// file has mode 0600, and belongs to this process's user.
type FileAttributes struct {
	Mode     *fs.FileMode
	UID, GID *int
	Public   bool // 0644 less the umask takes the place of 0600
}

// ParseFileAttributes parses an octal mode and USER[:GROUP], each of which may be empty.
func ParseFileAttributes(mode, owner string) (a FileAttributes, err error) {
	if mode != "" {
		n, err := strconv.ParseUint(mode, 8, 9)
		if err != nil {
			return a, fmt.Errorf("--mode %q: want an octal number up to 0777", mode)
		}
		a.Mode = new(fs.FileMode(n))
	}
	name, group, _ := strings.Cut(owner, ":")
	if u, err := user.Lookup(name); err == nil {
		name = u.Uid
	}
	if g, err := user.LookupGroup(group); err == nil {
		group = g.Gid
	}
	if a.UID, err = parseOwnerID("user", name); err == nil {
		a.GID, err = parseOwnerID("group", group)
	}
	return a, err
}

func parseOwnerID(kind, s string) (*int, error) {
	if s == "" {
		return nil, nil
	}
	n, err := strconv.ParseUint(s, 10, 32)
	if err != nil {
		return nil, fmt.Errorf("--owner: there is no %s %q", kind, s)
	}
	return new(int(n)), nil
}

// Match reports whether a file has the attributes that are set.
func (a FileAttributes) Match(info fs.FileInfo) bool {
	stat := info.Sys().(*syscall.Stat_t)
	return (a.Mode == nil || *a.Mode == info.Mode().Perm()) &&
		(a.UID == nil || *a.UID == int(stat.Uid)) && (a.GID == nil || *a.GID == int(stat.Gid))
}

// Create writes a new file that is to replace the file old, which is nil if there is none. It sets the attributes before it
// writes the content. The caller must sync and close the file.
func (a FileAttributes) Create(root *os.Root, name string, data []byte, old fs.FileInfo) (f *os.File, err error) {
	uid, gid, mode := -1, -1, fs.FileMode(0o600)
	if old != nil {
		stat := old.Sys().(*syscall.Stat_t)
		uid, gid, mode = int(stat.Uid), int(stat.Gid), old.Mode().Perm()
	} else if a.Public {
		mode = 0o644
	}
	uid, gid, mode = or(a.UID, uid), or(a.GID, gid), or(a.Mode, mode)
	explicit, initial := old != nil || a.Mode != nil, mode
	if explicit {
		initial = 0o600
	}
	if f, err = root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, initial); err != nil {
		return nil, err
	}
	if uid != -1 || gid != -1 {
		if err = f.Chown(uid, gid); err != nil {
			err = fmt.Errorf("set its owner to %d:%d: %w", uid, gid, err)
		}
	}
	if err == nil && explicit {
		err = f.Chmod(mode)
	}
	if err == nil {
		_, err = f.Write(data)
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

func or[T any](p *T, otherwise T) T {
	if p != nil {
		return *p
	}
	return otherwise
}
