package authority

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
)

// Ensure issues a certificate unless its file exists. It returns the path of the new file, or "" if the file existed.
func (a *Authority) Ensure(r Request) (made string, err error) {
	if err := checkName(r.Name); err != nil {
		return "", err
	}
	if _, err := os.Stat(a.path(r.Name, ".crt")); !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	files, err := a.Issue(r, false)
	return files.Cert, err
}

// EnsureSecret creates the file NAME.secret with a random line, unless it exists. It returns the path of the new file, or "".
func (a *Authority) EnsureSecret(name string) (made string, err error) {
	if err := checkName(name); err != nil {
		return "", err
	}
	path := a.path(name, ".secret")
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	return path, write(path, []byte(rand.Text()+"\n"), 0o600, false)
}
