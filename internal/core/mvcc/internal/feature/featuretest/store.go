// Package featuretest has a minimal state machine for the unit tests of a feature: rows in a memstore, and live
// keys in a map. mvcc's model test covers the features on the real one.
package featuretest

import (
	"cmp"
	"maps"
	"slices"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// Store implements feature.Store, feature.Rows and feature.State. Each command is a log entry and a batch.
type Store struct {
	Current   feature.Command
	State     store.State
	Observers []feature.Observer
	Keys      map[string]*feature.Record
	Changes   []*feature.Record // of the current command
	Journaled []*command.Command

	t      *testing.T
	view   store.View
	before map[string]*feature.Record // Keys before the current command
	muts   []store.Mutation
}

// New returns an empty store of the newest cluster version.
func New(t *testing.T) *Store {
	s := &Store{t: t, State: memstore.New(nil).State(), Keys: map[string]*feature.Record{}}
	s.Current = feature.Command{Time: 1e18, Revision: 1, Roster: &command.Roster{Version: roster.Version}}
	s.write()
	return s
}

// Run runs one command, and fails the test if that fails.
func (s *Store) Run(fn func() error) {
	s.t.Helper()
	s.before = maps.Clone(s.Keys)
	s.Must(fn())
	for _, o := range s.Observers {
		var err error
		s.muts, err = o.EndCommand(s.muts)
		s.Must(err)
		s.muts = o.EndEntry(s.Current.TS.Index(), s.muts)
		o.EndBatch()
	}
	s.Current.Revision = s.Current.CurrentRevision()
	s.write()
}

// Apply runs a command in protobuf's text format.
func (s *Store) Apply(a feature.Applier, text string) (resp proto.Message) {
	s.t.Helper()
	c := &command.Command{}
	s.Must(prototext.Unmarshal([]byte(text), c))
	s.Run(func() (err error) {
		resp, err = a.Apply(c)
		return err
	})
	return resp
}

// Must fails the test for an error.
func (s *Store) Must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *Store) write() {
	if s.view != nil {
		s.view.Close()
	}
	s.Must(s.State.Write(s.muts))
	view, err := s.State.Read(store.EndOf(s.Current.TS.Index()))
	s.Must(err)
	s.view, s.muts, s.Changes = view, nil, nil
	s.Current.TS, s.Current.Changes = store.At(s.Current.TS.Index()+1, 0), 0
}

// Set puts a key, or deletes it if value is nil.
func (s *Store) Set(key, value []byte) *feature.Record {
	v := &feature.Record{Key: key, Mod: s.Current.Revision + 1, Sub: int64(len(s.Changes)), Time: s.Current.Time, Deleted: value == nil}
	old := cmp.Or(s.Keys[string(key)], &feature.Record{Create: v.Mod})
	delete(s.Keys, string(key))
	if value != nil {
		v.Version, v.Value, v.Size, s.Keys[string(key)] = old.Version+1, value, int64(len(value)), v
	}
	v.Create, s.Changes, s.Current.Changes = old.Create, append(s.Changes, v), len(s.Changes)+1
	return v
}

func (s *Store) Command() feature.Command      { return s.Current }
func (s *Store) Digest([]byte)                 {}
func (s *Store) Journal(c *command.Command)    { s.Journaled = append(s.Journaled, c) }
func (s *Store) ChangedKey(sub int) []byte     { return s.Changes[sub].Key }
func (s *Store) RestOfRange() keyspace.Range   { return keyspace.Range{Upper: []byte{}} }
func (s *Store) Change(sub int) feature.Record { return *s.Changes[sub] }
func (s *Store) Read() feature.State           { return s }
func (s *Store) View() store.View              { return s.view }
func (s *Store) Spend(int) error               { return nil }

func (s *Store) Count(key, end []byte) (n int64, err error) {
	err = s.Scan(key, end, func(feature.Record) (bool, error) {
		n++
		return true, nil
	})
	return n, err
}

func (s *Store) PutRow(key, tail []byte, words ...uint64) {
	s.muts = append(s.muts, store.Mutation{Key: key, Value: stored.AppendRow(nil, key, tail, words...), TS: s.Current.TS})
}

func (s *Store) DeleteRow(key []byte) {
	s.muts = append(s.muts, store.Mutation{Key: key, TS: s.Current.TS, Delete: true})
}

func (s *Store) Record(key []byte) (feature.Record, bool, error) { return find(s.Keys, key) }

func (s *Store) Replaced(key []byte, _ bool) (feature.Record, bool, error) {
	return find(s.before, key)
}

func (s *Store) Value(key []byte, _ store.TS) ([]byte, error) { return s.Keys[string(key)].Value, nil }

func (s *Store) Scan(key, end []byte, fn func(feature.Record) (bool, error)) error {
	for _, k := range slices.Sorted(maps.Keys(s.Keys)) {
		if k >= string(key) && (k < string(end) || string(end) == "\x00") {
			if more, err := fn(*s.Keys[k]); err != nil || !more {
				return err
			}
		}
	}
	return nil
}

func find(records map[string]*feature.Record, key []byte) (feature.Record, bool, error) {
	r := records[string(key)]
	if r == nil {
		return feature.Record{}, false, nil
	}
	return *r, true, nil
}
