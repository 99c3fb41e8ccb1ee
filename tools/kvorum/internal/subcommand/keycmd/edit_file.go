package keycmd

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"

	"github.com/kvorum/kvorum/internal/input/syntax"
)

// This file lets a user change a value in their text editor.

// editorFile is a value in a temporary directory that only the user can read.
type editorFile struct {
	Path  string
	value []byte
}

var unsafeInName = regexp.MustCompile(`^[.-]|[^\w.-]`)

// newEditorFile writes a value to a temporary file. The file is named after the key, so that the editor can choose its syntax
// highlighting.
func newEditorFile(key string, value []byte) (*editorFile, error) {
	dir, err := os.MkdirTemp("", "kvorum-edit-")
	if err != nil {
		return nil, err
	}
	name := unsafeInName.ReplaceAllString(path.Base(key[max(len(key)-100, 0):]), "_")
	format := syntax.Detect(key, value)
	if path.Ext(name) == "" && format != syntax.Text {
		name += "." + strings.ToLower(string(format))
	}
	f := &editorFile{filepath.Join(dir, name), value}
	if err := os.WriteFile(f.Path, value, 0o600); err != nil {
		f.Remove()
		return nil, err
	}
	return f, nil
}

// chosenEditor returns the editor that the environment names, or "".
func chosenEditor() string { return cmp.Or(os.Getenv("VISUAL"), os.Getenv("EDITOR")) }

// Edit runs the editor, and returns the file's content even if the editor has failed. It drops a final newline that the original
// value did not have, unless that value was empty and the new one has several lines.
func (f *editorFile) Edit(in io.Reader, out, errOut io.Writer) ([]byte, error) {
	editor := cmp.Or(chosenEditor(), "vi")
	cmd := exec.Command("sh", "-c", "exec "+editor+` "$1"`, "sh", f.Path) // as in git, the variable may have arguments
	cmd.Stdin, cmd.Stdout, cmd.Stderr = in, out, errOut
	keys := make(chan os.Signal, 1) // Ctrl-C is for the editor
	signal.Notify(keys, os.Interrupt, syscall.SIGQUIT)
	failed := cmd.Run()
	signal.Stop(keys)
	value, err := os.ReadFile(f.Path)
	if err != nil {
		return nil, err
	}
	if failed != nil {
		err = fmt.Errorf("the editor %q failed, so nothing was saved: %w", editor, failed)
	}
	newline := []byte("\n")
	if !bytes.HasSuffix(f.value, newline) && (len(f.value) > 0 || bytes.Count(value, newline) == 1) {
		if line, ok := bytes.CutSuffix(value, newline); ok && !bytes.Equal(line, f.value) {
			value = bytes.TrimSuffix(line, []byte("\r"))
		} else {
			value = line
		}
	}
	return value, err
}

// Remove deletes the file, with the editor's backups beside it.
func (f *editorFile) Remove() { _ = os.RemoveAll(filepath.Dir(f.Path)) }
