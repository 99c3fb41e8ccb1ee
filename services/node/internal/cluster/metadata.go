package cluster

import (
	"sync"

	"github.com/kvorum/kvorum/internal/badgerstore"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/roster"
)

// Metadata is the membership record in the node's data directory.
type Metadata struct {
	*View
	Store *badgerstore.Store
	mu    sync.Mutex // serialises Update and Persist
}

// Open opens the data directory, and creates it at the first start.
func (v *View) Open() (*Metadata, error) {
	st, err := badgerstore.Open(v.StoreConfig())
	if err == nil && st.Membership().State == roster.StateMember {
		err = st.ForgetDamaged() // the node may have stopped just after a rebuild
	}
	return &Metadata{View: v, Store: st}, err
}

// Get returns the record.
func (d *Metadata) Get() roster.Membership { return d.Store.Membership() }

// Rebuilding reports whether the node lost its data and has not caught up yet.
func (d *Metadata) Rebuilding() bool { return d.Get().State == roster.StateReplaced }

// Update changes the record durably.
func (d *Metadata) Update(change func(*roster.Membership)) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	m := d.Get()
	change(&m)
	return d.Store.SetMembership(m)
}

// Persist durably stores the newest known roster, which is r or a later one, and whether authentication is enabled. It must be
// called before a checkpoint of a state that contains r. That way, releases that do not support r's cluster version refuse to
// open that state.
func (d *Metadata) Persist(r *command.Roster) error {
	d.Learn(r)
	d.mu.Lock()
	defer d.mu.Unlock()
	m, r := d.Get(), d.Roster()
	if r.Version == 0 || (r.Changes <= m.Roster.GetChanges() && m.Users == d.AuthEnabled.Load()) {
		return nil
	}
	return d.Store.SetMembership(d.Annotate(m))
}
