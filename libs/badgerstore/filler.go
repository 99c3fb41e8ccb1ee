package badgerstore

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/dgraph-io/badger/v4/table"

	"github.com/kvorum/kvorum/libs/core/store"
)

// heldBytes are the most that other writes take in memory while a Filler is open.
const heldBytes = 16 << 20

// Filler fills a new state with keys that come in their order. They go straight into tables
// of the last level, without a log and without merging, in a fraction of the time. Other keys
// can be written to the state meanwhile and are held in memory; with too many of them, the
// Filler becomes a usual writer. Nobody may sync the state or iterate over it before Close has
// returned.
//
// The Filler and the state's Write have the same caller.
type Filler struct {
	s    *state
	next *tableBuilder // nil once it is closed
	room []byte
	last []byte // key
	out  *output
}

// Fill begins to fill the state in use, in which there is nothing.
func (s *Store) Fill() (*Filler, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, store.ErrClosed
	}
	f := &Filler{s: s.state}
	f.out = newOutput(f.write)
	s.state.filler = f
	f.begin()
	return f, nil
}

func (f *Filler) begin() { f.next = newBuilder(f.s.db.Opts(), f.s.db.Opts().BaseTableSize) }

// Write takes keys that are greater than all before.
func (f *Filler) Write(muts []store.Mutation) error {
	if f.next == nil {
		return f.s.Write(muts)
	}
	if err := f.s.writable(); err != nil {
		return err
	}
	for i := range muts {
		m := &muts[i]
		if err := checkMutation(*m); err != nil {
			return fmt.Errorf("badgerstore: %w", err)
		} else if m.Delete || bytes.Compare(f.last, m.Key) >= 0 {
			return fmt.Errorf("badgerstore: key %q does not fill a state after %q", m.Key, f.last)
		}
		f.last = append(f.last[:0], m.Key...)
		if f.room = addTo(f.next, m, f.room); f.next.full() {
			f.out.add(f.next)
			f.begin()
		}
	}
	return nil
}

// write writes a table. After an error, the state takes no more.
func (f *Filler) write(builder *tableBuilder) (*table.Table, error) {
	if err := f.s.pending.space.demand(workBytes); err != nil {
		return nil, f.s.fail(err)
	}
	made, err := writeTable(f.s.db, builder.end)
	return made, f.s.fail(err)
}

// Close ends the filling. From then on the state is like any other.
func (f *Filler) Close() error {
	if f.next == nil {
		return nil
	}
	f.out.add(f.next)
	made, err := f.end()
	if err == nil {
		err = f.s.fail(f.s.addLast(made))
	}
	return errors.Join(err, release(made))
}

// cancel removes what was filled.
func (f *Filler) cancel() error {
	made, err := f.end()
	return errors.Join(err, release(made))
}

// end returns when all tables are written.
func (f *Filler) end() ([]*table.Table, error) {
	f.next, f.s.filler = nil, nil
	return f.out.end()
}

// addLast has Badger take tables for its last level. Nothing is in any level but the first.
func (s *state) addLast(made []*table.Table) error {
	s.pending.merger.mu.Lock()
	defer s.pending.merger.mu.Unlock()
	levels := s.db.Levels()
	for _, l := range levels[1:] {
		if l.NumTables > 0 {
			return errors.New("badgerstore: a state that has tables already is not to be filled")
		}
	}
	s.pending.begin(made)
	return s.pending.committer.replace(&mergeJob{to: len(levels) - 1}, made)
}
