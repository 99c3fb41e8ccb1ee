package mvcc

import (
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/store"
)

// Loader fills a new state with a backup. Keys keep their revisions and versions, events
// are applied on top of them, and Finish makes it the state that a new cluster begins with.
// Until then the state is not to be opened; after an error it is of no use.
//
// What the pages say is checked, since anybody can have written them: whatever no cluster
// could have come to is refused.
//
// It writes entries of its own, of which each has one page, and uses their indexes from 1 on.
type Loader struct {
	st   *loading
	m    *Machine
	base baseRevision
	backupOrder
}

// NewLoader begins with a state that has nothing in it. sorted may be nil.
func NewLoader(st store.State, sorted Sorted) (*Loader, error) {
	return newLoader(st, sorted, defaultLimits)
}

func newLoader(st store.State, sorted Sorted, l limits) (*Loader, error) {
	s := &loading{st, sorted}
	m, err := open(s, 0, l)
	if err != nil {
		return nil, err
	}
	m.live = nil // loaded keys are not reported as changes
	return &Loader{st: s, m: m}, nil
}

// Revision is the backup's as far as it was loaded.
func (l *Loader) Revision() int64 { return l.m.meta.revision }

// Keys counts the keys that there are after Finish.
func (l *Loader) Keys() (int64, error) {
	r, err := l.m.Published().Range(&kvpb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, CountOnly: true})
	return r.GetCount(), err
}

// Add loads the next page.
func (l *Loader) Add(p *kvpb.BackupPage) error {
	if !l.begun {
		l.m.meta.revision = p.Revision
	}
	if err := l.page(p); err != nil {
		return err
	}
	c, err := checkEntries(p)
	if err != nil {
		return err
	}
	if p.LastChange != nil {
		l.base.described = p.LastChange
	}
	if len(p.Leases)+len(p.Kvs) > 0 {
		if err := l.entry(l.m.meta.index+1, 0, func(b *batch) error { return l.keys(b, p) }); err != nil {
			return err
		}
	}
	if err := l.retention(p); err != nil {
		return err
	}
	if len(p.Events) > 0 {
		l.followed = true
		if err := l.st.end(); err != nil {
			return err
		}
	}
	markings := markingsOf(p, c)
	for events := p.Events; len(events) > 0; {
		err := l.entry(l.m.meta.index+1, 0, func(b *batch) (err error) {
			events, err = l.events(b, events, markings)
			return err
		})
		if err != nil {
			return err
		}
	}
	if err := l.leaseChanges(p); err != nil {
		return err
	}
	if err := l.repeat(p, c); err != nil {
		return err
	}
	return checkPageRevision(p, l.m.meta.revision)
}

// entry writes an entry of its own.
func (l *Loader) entry(index, term uint64, fill func(b *batch) error) error {
	m := l.m
	view, err := m.st.Read(store.EndOf(m.meta.index))
	if err != nil {
		return err
	}
	defer view.Close()
	b := newBatch(m, view, 0)
	m.digest.begin(b.meta.digest, index)
	b.begin(store.At(index, 0))
	if err := fill(b); err != nil {
		return err
	}
	if err := b.end(index, term); err != nil {
		return err
	}
	return m.write(b)
}
