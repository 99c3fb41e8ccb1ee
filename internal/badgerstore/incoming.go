package badgerstore

import (
	"errors"
	"sync"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/datadir"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/lsm"
	"github.com/kvorum/kvorum/internal/core/store"
)

// incoming implements store.Incoming: a state in a directory of its own.
type incoming struct {
	number uint64

	mu     sync.Mutex
	state  *lsm.State
	space  *datadir.Space
	loader *lsm.SnapshotLoader
	phase  phase
}

type phase int

const (
	receiving phase = iota
	finished
	gone // installed or thrown away
)

// Receive implements store.Node.
func (s *Store) Receive() (store.Incoming, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, store.ErrClosed
	}
	if s.recv != nil {
		if err := s.recv.drop(); err != nil {
			return nil, err
		}
		s.recv = nil
	}
	state, err := lsm.Open(s.stateDir(s.next), s.opts.Options)
	if err != nil {
		return nil, err
	}
	s.recv = &incoming{number: s.next, state: state, loader: state.LoadSnapshot(), space: s.opts.Space}
	s.next++
	return s.recv, datadir.SyncDir(s.dir)
}

// Write implements store.Incoming.
func (in *incoming) Write(muts []store.Mutation) error {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.phase != receiving {
		return store.ErrClosed
	}
	// A transfer can fail and be repeated. The state in use needs the last of the space.
	if err := in.space.Check(datadir.WorkBytes); err != nil {
		return err
	}
	return in.loader.Write(muts)
}

// Finish implements store.Incoming.
func (in *incoming) Finish() error {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.phase != receiving {
		return store.ErrClosed
	}
	if err := in.loader.Finish(); err != nil {
		return err
	}
	in.phase = finished
	return nil
}

// Abort implements store.Incoming.
func (in *incoming) Abort() error { return in.drop() }

func (in *incoming) drop() error {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.phase == gone {
		return nil
	}
	in.phase = gone
	return in.state.Remove()
}

// take gives the state away, if it is finished.
func (in *incoming) take() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.phase != finished {
		return false
	}
	in.phase = gone
	return true
}

// install switches to a received state, once commit has recorded it in the log.
func (s *Store) install(received store.Incoming, commit func(number, mark uint64) error) error {
	in, ok := received.(*incoming)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return store.ErrClosed
	}
	if !ok || in != s.recv || !in.take() {
		return errors.New("badgerstore: Install of a state that was not received and finished here")
	}
	s.recv = nil
	if err := commit(in.number, in.state.Mark()); err != nil {
		return errors.Join(err, in.state.Close())
	}
	old := s.state
	s.state, s.number = in.state, in.number
	if err := old.Remove(); err != nil {
		s.opts.Logger.Warn("cannot remove the replaced state; retrying at the next start", "error", err)
	}
	return nil
}
