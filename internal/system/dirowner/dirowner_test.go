package dirowner

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestExplain(t *testing.T) {
	dir, owner := t.TempDir(), os.Geteuid()
	other := owner + 1
	must.WriteFile(t, dir+"/old", "")
	t.Chdir(dir)
	denied := func(path string) error { return &fs.PathError{Op: "open", Path: path, Err: syscall.EACCES} }
	chown := fmt.Sprintf("`chown -R %d` on %s ", other, dir)
	for name, c := range map[string]struct {
		dir    string
		err    error
		user   int
		wanted string // empty: the error is unchanged
	}{
		"a new file":        {dir, denied(dir + "/new"), other, fmt.Sprintf("runs as user %d, and %s belongs to user %d", other, dir, owner)},
		"an existing file":  {dir, denied(dir + "/old"), other, dir + "/old belongs to"},
		"a relative path":   {".", denied("new"), other, chown},
		"only the text":     {dir, errors.New(denied(dir + "/old").Error()), other, chown},
		"the user's own":    {dir, denied(dir + "/new"), owner, "chmod"},
		"a missing parent":  {dir + "/a/b", denied(dir + "/a"), other, "create " + dir + "/a/b for user"},
		"another directory": {dir, denied(dir + "2/secret"), other, ""},
		"a port":            {dir, os.NewSyscallError("bind", syscall.EACCES), other, ""},
		"another error":     {dir, &fs.PathError{Op: "write", Path: dir, Err: syscall.ENOSPC}, other, ""},
		"no error":          {dir, nil, other, ""},
	} {
		got := explain(c.dir, c.err, c.user)
		added := strings.TrimPrefix(fmt.Sprint(got), fmt.Sprint(c.err))
		if !errors.Is(got, c.err) || !strings.Contains(added, c.wanted) || c.wanted == "" && added != "" {
			t.Errorf("%s: got %q, want %q added", name, got, c.wanted)
		}
	}
}
