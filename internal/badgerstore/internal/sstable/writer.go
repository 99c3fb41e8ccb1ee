package sstable

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/ristretto/v2/z"

	"github.com/kvorum/kvorum/internal/badgerstore/disk"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/badgerx"
)

// writerGoroutines write tables while the next one is built.
const writerGoroutines = 2

// Writer writes a sequence of tables in the background.
type Writer struct {
	write   func(*Builder) (*table.Table, error)
	ready   chan *Builder
	writers sync.WaitGroup

	mu     sync.Mutex
	made   []*table.Table
	failed error
}

func NewWriter(write func(*Builder) (*table.Table, error)) *Writer {
	w := &Writer{write: write, ready: make(chan *Builder)}
	for range writerGoroutines {
		w.writers.Go(w.run)
	}
	return w
}

func (w *Writer) run() {
	for builder := range w.ready {
		made, err := w.write(builder)
		builder.Release()
		w.mu.Lock()
		if made != nil {
			w.made = append(w.made, made)
		}
		w.failed = cmp.Or(w.failed, err)
		w.mu.Unlock()
	}
}

// Add queues a table unless it is empty. It returns false once a write has failed.
func (w *Writer) Add(builder *Builder) bool {
	if !builder.Empty() {
		w.ready <- builder
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.failed == nil
}

// Wait returns the tables when all are written. The caller releases them, even after an error.
func (w *Writer) Wait() ([]*table.Table, error) {
	close(w.ready)
	w.writers.Wait()
	return w.made, w.failed
}

// Release drops the caller's references, which deletes the tables that Badger has not taken.
func Release(made []*table.Table) (err error) {
	for _, t := range made {
		err = errors.Join(err, t.DecrRef())
	}
	return err
}

// Create writes, syncs and opens a table. Unlike Badger, it does not write through a memory map,
// which is slower and raises a signal when the disk is full.
func Create(db *badger.DB, write func(io.Writer) error) (*table.Table, error) {
	opts := db.Opts()
	path := table.NewFilename(badgerx.NextTableID(db), opts.Dir)
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return nil, fmt.Errorf("badgerstore: write a table: %w", err)
	}
	made, err := writeAndOpen(f, write, table.Options{ChkMode: opts.ChecksumVerificationMode, Compression: opts.Compression})
	if err != nil {
		return nil, fmt.Errorf("badgerstore: write a table: %w", errors.Join(err, f.Close(), os.Remove(path)))
	}
	return made, nil
}

func writeAndOpen(f *os.File, write func(io.Writer) error, opts table.Options) (*table.Table, error) {
	if err := write(&partWriter{file: f, writeBack: func() error { return disk.WriteBack(f) }}); err != nil {
		return nil, err
	}
	if err := f.Sync(); err != nil {
		return nil, err
	}
	mapped, err := z.OpenMmapFileUsing(f, 0, true)
	if err != nil {
		return nil, err
	}
	return table.OpenTable(mapped, opts)
}
