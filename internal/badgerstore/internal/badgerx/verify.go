package badgerx

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"reflect"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
)

const (
	module = "github.com/dgraph-io/badger/v4"
	// TestedVersion is the release of Badger whose internals this package was reviewed for.
	TestedVersion = "v4.9.6"
	// probeTimeout limits how long a check of Verify waits for Badger, which might otherwise never finish.
	probeTimeout = 30 * time.Second
)

// Verify returns an error if the program was linked with a release of Badger with which this package does not work. Users' go.mod
// files select the release, so Kvorum may never have been tested with it. The check runs once, and only if the release is not
// TestedVersion. It calls every function of this package on a scratch database in a temporary directory, before any of those
// functions touches real data.
var Verify = sync.OnceValue(func() error {
	linked := linkedVersion()
	if linked == TestedVersion {
		return nil
	}
	return verify(linked, probeTables, probeIterators, probeFlushes)
})

// linkedVersion returns the version of Badger in this program.
func linkedVersion() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, m := range info.Deps {
			if m.Path == module {
				return cmp.Or(cmp.Or(m.Replace, m).Version, "(replaced)")
			}
		}
	}
	// A test binary may not list its dependencies, but the module cache has the version in its paths.
	open := runtime.FuncForPC(reflect.ValueOf(badger.Open).Pointer())
	file, _ := open.FileLine(open.Entry())
	if m := regexp.MustCompile(`/badger/v4@([^/]+)/`).FindStringSubmatch(file); m != nil {
		return m[1]
	}
	return "(unknown version)"
}

// scratch is the temporary database on which Verify runs its checks (probes).
type scratch struct {
	*badger.DB
	flushFailed chan struct{}
}

func verify(linked string, probes ...func(scratch) error) error {
	dir, err := os.MkdirTemp("", "kvorum-badger-")
	if err != nil {
		return fmt.Errorf("check Badger %s, which Kvorum was not tested with: %w", linked, err)
	}
	defer os.RemoveAll(dir)
	if err := probe(dir, probes); err != nil {
		return fmt.Errorf("this program was built with Badger %s, but Kvorum was tested with %s, and does not work with this one: "+
			"select %s of %s in go.mod, or upgrade Kvorum: %w", linked, TestedVersion, TestedVersion, module, err)
	}
	return nil
}

// probe runs the probes on a new database in dir. After a failure it leaves the database open, because its locks may be held.
func probe(dir string, probes []func(scratch) error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("panic: %v", r)
		}
	}()
	s := scratch{flushFailed: make(chan struct{}, 1)}
	opts := badger.DefaultOptions(dir).WithNumCompactors(0).WithMemTableSize(1 << 20).WithValueThreshold(1 << 10).WithValueLogFileSize(1 << 20).
		WithCompression(options.None).WithBlockCacheSize(0).WithLogger(FlushLogger{silentLogger{}, func(error) { s.flushFailed <- struct{}{} }})
	s.DB, err = badger.OpenManaged(opts)
	if err != nil {
		return err
	}
	for _, p := range probes {
		if err := p(s); err != nil {
			return err
		}
	}
	return nil
}

// newTable returns a table with one key.
func (s scratch) newTable(key string) (*table.Table, error) {
	b := table.NewTableBuilder(table.Options{BlockSize: 1 << 10, TableSize: 1 << 10})
	defer b.Close()
	b.Add(y.KeyWithTs([]byte(key), 1), y.ValueStruct{Value: []byte(key)}, 0)
	return table.CreateTable(table.NewFilename(NextTableID(s.DB), s.Opts().Dir), b)
}

// probeTables calls all functions that are declared with go:linkname. It leaves the key "a" in the last level, and the key "b" in
// level 0.
func probeTables(s scratch) error {
	var made [3]*table.Table
	for i, key := range []string{"a", "a", "b"} {
		var err error
		made[i], err = s.newTable(key)
		if err != nil {
			return err
		}
		defer made[i].DecrRef() //nolint:errcheck // the directory is about to be removed
	}
	last := s.Opts().MaxLevels - 1
	err := cmp.Or(AddLevel0(s.DB, made[0]), Replace(s.DB, last, made[1:2], nil, 0, made[:1]), Replace(s.DB, 0, made[2:], nil, 0, nil))
	if err != nil {
		return err
	}
	var found []*table.Table
	EachTableFor(s.DB, []byte("a"), func(t *table.Table) { found = append(found, t) })
	if !slices.Equal(slices.Concat(Tables(s.DB, last), Tables(s.DB, 0)), made[1:]) || !slices.Contains(found, made[1]) {
		return errors.New("the levels do not have the tables that were added")
	}
	return nil
}

func probeIterators(s scratch) error {
	f, found := reflect.TypeFor[badger.Iterator]().FieldByName("iitr")
	if !found || f.Type != reflect.TypeFor[y.Iterator]() {
		return errors.New("there is no field Iterator.iitr")
	}
	txn := s.NewTransactionAt(math.MaxUint64, false)
	defer txn.Discard()
	it := txn.NewIterator(badger.IteratorOptions{})
	defer it.Close()
	tables := 0
	ReplaceLevels(Entries(it), func(level []*table.Table) y.Iterator {
		tables += len(level)
		return table.NewConcatIterator(nil, 0)
	})
	if tables != len(s.Tables()) {
		return errors.New("an iterator does not reveal its tables")
	}
	return nil
}

// probeFlushes checks that a memtable is flushed on request, and that a failure is reported. It closes the database.
func probeFlushes(s scratch) error {
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	before := len(Tables(s.DB, 0))
	if err := cmp.Or(s.write(), s.rotate(), AwaitFlushes(ctx, s.DB, 0)); err != nil {
		return err
	}
	paths := Memtables(s.DB)
	if _, err := os.Stat(paths[0]); err != nil {
		return fmt.Errorf("the current memtable has another file: %w", err)
	}
	if len(paths) != 1 || len(Tables(s.DB, 0)) != before+1 {
		return errors.New("a memtable is not flushed on request")
	}
	obstacle := table.NewFilename(NextTableID(s.DB)+1, s.Opts().Dir)
	if err := cmp.Or(os.Mkdir(obstacle, 0o700), s.rotate()); err != nil {
		return err
	}
	select {
	case <-s.flushFailed:
		_ = s.Close() // Close may fail because of the failed flush
		return nil
	case <-ctx.Done():
		return errors.New("a failed flush is not logged in the known form")
	}
}

// rotate starts a new memtable.
func (s scratch) rotate() error {
	MarkMemtableFull(s.DB)
	return s.write()
}

func (s scratch) write() error {
	txn := s.NewTransactionAt(1, true)
	defer txn.Discard()
	return cmp.Or(txn.Set([]byte("c"), nil), txn.CommitAt(2, nil))
}

type silentLogger struct{}

func (silentLogger) Errorf(string, ...any)   {}
func (silentLogger) Warningf(string, ...any) {}
func (silentLogger) Infof(string, ...any)    {}
func (silentLogger) Debugf(string, ...any)   {}
