package store

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/etcd/hub"
)

// verifyEvery bounds how often a reply with a lower revision makes the gateway ask whether the store was replaced.
const verifyEvery = time.Second

// identity is the store that the gateway's revisions belong to. A gateway outlives a store that
// is set up again or restored, and then forgets them.
type identity struct {
	// mu is held for writing while the store changes, and for reading while a revision is raised.
	mu      sync.RWMutex
	uid     atomic.Value            // a string, empty until a reply has it
	watches atomic.Pointer[hub.Hub] // nil until the gateway serves
	log     *slog.Logger

	reconnects atomic.Uint64 // of the connection, when the store was last identified
	verified   atomic.Int64  // Unix nanoseconds
}

func (id *identity) known() string {
	uid, _ := id.uid.Load().(string)
	return uid
}

// generation is that of the hub.
func (id *identity) generation() uint64 {
	if h := id.watches.Load(); h != nil {
		return h.Generation()
	}
	return 0
}

// Observe takes the UID and the revision of a reply, before anything else is done with it.
func (s *Store) Observe(uid string, revision int64) {
	switch {
	case uid != "" && uid != s.id.known():
		s.id.mu.Lock()
		defer s.id.mu.Unlock()
		if known := s.id.known(); known != "" && known != uid {
			s.forget(revision)
		}
		s.id.uid.Store(uid)
	case revision > 0 && revision < s.revision.Load():
		s.suspect()
	}
}

// forget drops what is known of the last store. The new one is at a revision. id.mu is locked.
func (s *Store) forget(revision int64) {
	forget := func() {
		s.revision.Store(0)
		s.compacted.Store(0)
		s.compactedByClient.Store(0)
	}
	watches := s.id.watches.Load()
	if watches == nil {
		forget()
		return
	}
	watches.Reset(revision, forget)
	s.id.log.Warn("the store was set up anew or restored: all watches are canceled", "revision", revision)
	go s.Status(context.Background(), "") //nolint:errcheck // for the ids in headers, which any later status updates too
}

// replaced forgets the store for one whose UID is unknown or the same, unless that has happened since a
// generation of the hub.
func (s *Store) replaced(generation uint64, revision int64) {
	s.id.mu.Lock()
	defer s.id.mu.Unlock()
	if s.id.generation() == generation {
		s.forget(revision)
		s.id.uid.Store("")
	}
}

// raiseFor raises a revision, unless the reply is from an earlier store.
func (s *Store) raiseFor(uid string, a *atomic.Int64, to int64) {
	if to <= a.Load() {
		return
	}
	s.id.mu.RLock()
	defer s.id.mu.RUnlock()
	if uid == "" || uid == s.id.known() {
		raise(a, to)
	}
}

// ObserveHub raises the revision for a message of the hub, unless that is from an earlier store.
func (s *Store) ObserveHub(m hub.Message) {
	if m.Revision <= s.revision.Load() {
		return
	}
	s.id.mu.RLock()
	defer s.id.mu.RUnlock()
	if m.Generation == s.id.generation() {
		raise(&s.revision, m.Revision)
	}
}

// suspect verifies the store in the background.
func (s *Store) suspect() {
	last, now := s.id.verified.Load(), time.Now().UnixNano()
	if s.id.watches.Load() != nil && time.Duration(now-last).Abs() >= verifyEvery && s.id.verified.CompareAndSwap(last, now) {
		go s.verify(context.Background())
	}
}

// VerifyAfterReconnect verifies the store if the connection is a new one.
func (s *Store) VerifyAfterReconnect(ctx context.Context) {
	n := s.Client.Conn().Stats().Reconnects
	if n == s.id.reconnects.Load() {
		return
	}
	if decided := s.verify(ctx); decided {
		s.id.reconnects.Store(n)
	}
}

// verify asks a node for the store's UID and revision, and reports whether that has settled the question. A restore of all volumes
// keeps the UID. A lower revision may come from a node that lags, or from a deposed leader. So the store was replaced only if a
// linearizable read lacks a revision that the gateway had before it began.
func (s *Store) verify(ctx context.Context) (decided bool) {
	ctx, cancel := context.WithTimeout(client.Acting(ctx, ""), s.Timing.Survey())
	defer cancel()
	generation := s.id.generation()
	seen := max(s.revision.Load(), s.id.watches.Load().Revision())
	if n, err := s.Status(ctx, ""); err != nil || n.Revision >= seen {
		return err == nil
	}
	err := s.Client.Call(ctx, api.SubjectRangeAt, &kvpb.RangeAtRequest{Revision: seen}, new(kvpb.RangeAtResponse))
	if e, ok := errors.AsType[*api.Error](err); ok && e.Kind == api.KindFutureRevision {
		s.replaced(generation, e.Revision)
		return true
	}
	return !api.KindOf(err).Retryable() && ctx.Err() == nil
}
