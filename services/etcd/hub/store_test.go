package hub

import (
	"context"
	"math/rand/v2"
	"sort"
	"sync"
	"sync/atomic"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// memory is a store in memory, whose pages end anywhere, inside revisions too.
type memory struct {
	mu        sync.Mutex
	events    []*kvpb.Event
	state     map[string]*kvpb.KeyValue
	revision  int64
	compacted int64
	users     uint64 // their revision
	changed   chan struct{}
	fail      atomic.Int32  // so many questions
	told      atomic.Int64  // the revision that clients were told of
	drop      chan struct{} // one in it ends the following
	pages     atomic.Int64  // of history that were asked for
	prevPages atomic.Int64  // those with previous values
}

func newMemory() *memory {
	return &memory{revision: 1, state: map[string]*kvpb.KeyValue{}, changed: make(chan struct{}), drop: make(chan struct{}, 1)}
}

// write makes a revision of some keys; a nil value deletes.
func (m *memory) write(keys []string, value []byte) int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.revision++
	for i, k := range keys {
		prev := m.state[k]
		e := &kvpb.Event{Sub: int64(i), Last: i == len(keys)-1, PrevKv: prev, Kv: &kvpb.KeyValue{Key: []byte(k), ModRevision: m.revision}}
		if value == nil {
			e.Type = kvpb.Event_DELETE
			delete(m.state, k)
		} else {
			e.Kv.Value, e.Kv.Version, e.Kv.CreateRevision = value, prev.GetVersion()+1, m.revision
			if prev != nil {
				e.Kv.CreateRevision = prev.CreateRevision
			}
			m.state[k] = e.Kv
		}
		m.events = append(m.events, e)
	}
	m.wake()
	return m.revision
}

func (m *memory) compact(revision int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.compacted = revision
	m.wake()
}

func (m *memory) wake() {
	close(m.changed)
	m.changed = make(chan struct{})
}

func (m *memory) Seen() (int64, int64) { return m.told.Load(), 0 }

func (m *memory) Revision(context.Context) (int64, uint64, error) {
	if m.fail.Add(-1) >= 0 {
		return 0, 0, api.Errorf(api.KindUnavailable, "failing")
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.revision, m.users, nil
}

func (m *memory) Page(_ context.Context, r *kvpb.FeedRequest) (*kvpb.FeedResponse, error) {
	if m.pages.Add(1); r.PrevKv {
		m.prevPages.Add(1)
	}
	if m.fail.Add(-1) >= 0 {
		return nil, api.Errorf(api.KindUnavailable, "failing")
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.page(api.Position{Revision: r.After.Revision, Sub: r.After.Sub}, &scope{key: string(r.Key), end: string(r.RangeEnd)})
}

func (m *memory) page(after api.Position, s *scope) (*kvpb.FeedResponse, error) {
	if after.Revision+1 < m.compacted {
		return nil, &api.Error{Kind: api.KindCompacted, Message: "gone", Compacted: m.compacted}
	}
	p := &kvpb.FeedResponse{Revision: m.revision, Compacted: m.compacted, AuthRevision: m.users}
	through := after
	for left := 1 + rand.IntN(5); left > 0; left-- {
		e := m.next(through)
		if e == nil {
			through = api.End(m.revision)
			break
		}
		if through = (api.Position{Revision: e.Kv.ModRevision, Sub: e.Sub}); e.Last {
			through = api.End(through.Revision)
		}
		if s.key+s.end == "" || s.contains(e.Kv.Key) {
			p.Events = append(p.Events, e)
		}
	}
	p.Through = &kvpb.Position{Revision: through.Revision, Sub: through.Sub}
	return p, nil
}

func (m *memory) next(after api.Position) *kvpb.Event {
	i := sort.Search(len(m.events), func(i int) bool {
		return (api.Position{Revision: m.events[i].Kv.ModRevision, Sub: m.events[i].Sub}).After(after)
	})
	if i == len(m.events) {
		return nil
	}
	return m.events[i]
}

func (m *memory) Follow(ctx context.Context, after api.Position, handle func(*kvpb.FeedResponse) error) error {
	for {
		m.mu.Lock()
		p, err := m.page(after, &scope{end: "\x00"})
		changed := m.changed
		m.mu.Unlock()
		if err != nil {
			return err
		}
		if len(p.Events) > 0 || p.Compacted > 0 {
			if err := handle(p); err != nil {
				return err
			}
		}
		if now := (api.Position{Revision: p.Through.Revision, Sub: p.Through.Sub}); now != after {
			after = now
			continue
		}
		select {
		case <-changed:
		case <-m.drop:
			return api.Errorf(api.KindCompacted, "dropped")
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
