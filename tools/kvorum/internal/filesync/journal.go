package filesync

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strconv"
)

const (
	journalFormat = 1
	// journalSlack is the number of records, beyond one for each file, at which the journal is compacted.
	journalSlack = 1000
)

// name is a file name, which need not be UTF-8.
type name string

func (n name) MarshalText() ([]byte, error) {
	quoted := strconv.Quote(string(n))
	return []byte(quoted[1 : len(quoted)-1]), nil
}

func (n *name) UnmarshalText(text []byte) error {
	s, err := strconv.Unquote(`"` + string(text) + `"`)
	*n = name(s)
	return err
}

// owned is a file that kvorum sync manages. Sum is the SHA-256 of the content that was written to it. A file without a Sum is
// never deleted.
type owned struct {
	Name name   `json:"name"`
	Sum  string `json:"sum,omitempty"`
}

// commit is an update of the directory. Once it is in the journal, it will be completed. Until Write[i] is renamed into place,
// its content is in the file tempName(Sequence, i).
type commit struct {
	Sequence uint64  `json:"sequence"`
	Write    []owned `json:"write,omitempty"`
	Delete   []owned `json:"delete,omitempty"`
	Release  []name  `json:"release,omitempty"` // files that stay, but that kvorum sync no longer manages
	Adopt    []owned `json:"adopt,omitempty"`   // files that already have the right content, and are managed from now on; earlier releases ignore this field
	Mkdir    []name  `json:"mkdir,omitempty"`
}

// record is a line of the journal.
type record struct {
	Format    int     `json:"format,omitempty"`
	Commit    *commit `json:"commit,omitempty"`
	Installed bool    `json:"installed,omitempty"` // the last commit is complete
	Rmdir     []name  `json:"rmdir,omitempty"`
	ReloadDue *bool   `json:"reload_due,omitempty"` // a commit that changes files also makes a reload due
}

// journal is the durable state of a directory. Updates only append to it, so their cost does not depend on the number of files.
type journal struct {
	root    *os.Root
	file    *os.File // nil if the journal must be rewritten before the next record
	records int
	// doubtful is set while the file may have a commit record that was not applied, because its sync has failed.
	doubtful bool

	sequence  uint64
	files     map[name]string // the SHA-256 of each file that kvorum sync may delete
	dirs      map[name]bool   // the directories that sync created
	pending   *commit         // the last commit, unless it is completely installed
	reloadDue bool
}

func readJournal(root *os.Root) (*journal, error) {
	data, err := root.ReadFile(journalPath)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	j := &journal{root: root, files: map[name]string{}, dirs: map[name]bool{}}
	return j, j.replay(data)
}

// replay applies the journal's records. It ignores a last line that a crash left incomplete.
func (j *journal) replay(data []byte) error {
	for line := range bytes.Lines(data[:bytes.LastIndexByte(data, '\n')+1]) {
		var r record
		if err := json.Unmarshal(line, &r); err != nil {
			return fmt.Errorf("%s is corrupt at line %d: remove it; sync then deletes none of the existing files", journalPath, j.records+1)
		} else if r.Format > journalFormat {
			return fmt.Errorf("%s was written by a newer version of kvorum", journalPath)
		}
		j.apply(r)
	}
	return nil
}

func (j *journal) apply(r record) {
	j.records++
	if c := r.Commit; c != nil {
		j.sequence, j.pending = c.Sequence, c
		j.reloadDue = j.reloadDue || len(c.Write)+len(c.Delete) > 0
		for _, f := range c.Delete {
			delete(j.files, f.Name)
		}
		for _, n := range c.Release {
			delete(j.files, n)
		}
		for _, f := range slices.Concat(c.Write, c.Adopt) {
			j.files[f.Name] = f.Sum
			if f.Sum == "" {
				delete(j.files, f.Name)
			}
		}
		for _, n := range c.Mkdir {
			j.dirs[n] = true
		}
	}
	for _, n := range r.Rmdir {
		delete(j.dirs, n)
	}
	if r.Installed {
		j.pending = nil
	}
	if r.ReloadDue != nil {
		j.reloadDue = *r.ReloadDue
	}
}

// append writes a record and applies it. Only commit records are synced to disk. If a crash loses any other record, the step that
// it recorded is repeated, which is harmless.
func (j *journal) append(r record) error {
	if err := j.compact(); err != nil {
		return err
	}
	err := json.NewEncoder(j.file).Encode(r)
	if err == nil && r.Commit != nil {
		err = j.file.Sync()
		j.doubtful = err != nil
	}
	if err != nil {
		j.close() // the file may end with a partial record
		return err
	}
	j.apply(r)
	return nil
}

// compact rewrites the journal from the state in memory, if it has grown long or may end with a partial record.
func (j *journal) compact() error {
	if j.file != nil && j.records < journalSlack+len(j.files) {
		return nil
	}
	j.close()
	all := &commit{Sequence: j.sequence, Mkdir: slices.Sorted(maps.Keys(j.dirs))}
	for _, n := range slices.Sorted(maps.Keys(j.files)) {
		all.Write = append(all.Write, owned{n, j.files[n]})
	}
	f, err := j.root.OpenFile(journalPath+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	out := json.NewEncoder(f)
	err = errors.Join(
		out.Encode(record{Format: journalFormat, Commit: all, Installed: true}),
		out.Encode(record{Commit: j.pending, ReloadDue: &j.reloadDue}),
		f.Sync())
	if err == nil {
		err = j.root.Rename(journalPath+".new", journalPath)
	}
	if err == nil {
		err = syncPath(j.root, statePath)
	}
	if err != nil {
		f.Close()
		_ = j.root.Remove(journalPath + ".new") // it may have been renamed
		return err
	}
	j.file, j.records, j.doubtful = f, 0, false
	return nil
}

func (j *journal) close() {
	if j.file != nil {
		j.file.Close()
		j.file = nil
	}
}
