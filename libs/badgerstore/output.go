package badgerstore

import (
	"errors"
	"sync"

	"github.com/dgraph-io/badger/v4/table"
)

// outputWriters write tables while the next one is made.
const outputWriters = 2

// output has tables written that are made one after the other.
type output struct {
	write   func(*tableBuilder) (*table.Table, error)
	ready   chan *tableBuilder
	writers sync.WaitGroup

	mu     sync.Mutex
	made   []*table.Table
	failed error
}

func newOutput(write func(*tableBuilder) (*table.Table, error)) *output {
	o := &output{write: write, ready: make(chan *tableBuilder)}
	for range outputWriters {
		o.writers.Go(o.run)
	}
	return o
}

func (o *output) run() {
	for builder := range o.ready {
		made, err := o.write(builder)
		builder.release()
		o.mu.Lock()
		if made != nil {
			o.made = append(o.made, made)
		}
		if o.failed == nil {
			o.failed = err
		}
		o.mu.Unlock()
	}
}

// add takes a table to write, unless it is empty, and reports whether all is well so far.
func (o *output) add(builder *tableBuilder) bool {
	if !builder.empty() {
		o.ready <- builder
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.failed == nil
}

// end returns when all tables are written. The caller releases them, also after an error.
func (o *output) end() ([]*table.Table, error) {
	close(o.ready)
	o.writers.Wait()
	return o.made, o.failed
}

// release leaves tables to Badger, or removes those that it does not have.
func release(made []*table.Table) (err error) {
	for _, t := range made {
		err = errors.Join(err, t.DecrRef())
	}
	return err
}
