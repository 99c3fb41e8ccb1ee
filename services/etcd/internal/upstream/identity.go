package upstream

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

// identity records which store the gateway's revisions belong to. A gateway keeps running when its cluster is recreated or
// restored, and must then forget those revisions.
type identity struct {
	// mu is held for writing while the store changes, and for reading while a revision is raised.
	mu      sync.RWMutex
	uid     atomic.Value            // the cluster UID as a string; empty until a reply has carried it
	watches atomic.Pointer[hub.Hub] // nil until the gateway serves
	log     *slog.Logger

	reconnects atomic.Uint64 // the connection's reconnect count when the store was last identified
	verified   atomic.Int64  // when suspect last started a verification, in Unix nanoseconds
}

func (id *identity) known() string {
	uid, _ := id.uid.Load().(string)
	return uid
}

// generation returns how many times the watch hub has been reset for a replaced store, or 0 if there is no hub yet.
func (id *identity) generation() uint64 {
	if h := id.watches.Load(); h != nil {
		return h.Generation()
	}
	return 0
}

// Observe checks the cluster UID and the revision of a reply for signs that the store was replaced. Call it before the reply is
// used.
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

// forget drops the revisions of the previous store, and cancels all watches. revision is the current revision of the new store.
// The caller holds id.mu.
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

// replaced forgets the store's revisions after the store was restored or recreated without a change of the cluster UID. It does
// nothing if the watch hub has been reset since the given generation (see hub.Hub.Generation).
func (s *Store) replaced(generation uint64, revision int64) {
	s.id.mu.Lock()
	defer s.id.mu.Unlock()
	if s.id.generation() == generation {
		s.forget(revision)
		s.id.uid.Store("")
	}
}

// raiseFor raises a to the given revision, unless uid shows that the reply came from a previous store.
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

// ObserveHub raises the gateway's newest revision to that of a message from the watch hub, unless the message came from a store
// that has since been replaced.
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

// suspect starts a check in the background of whether the store was replaced (see Store.verify), at most once per verifyEvery.
func (s *Store) suspect() {
	last, now := s.id.verified.Load(), time.Now().UnixNano()
	if s.id.watches.Load() != nil && time.Duration(now-last).Abs() >= verifyEvery && s.id.verified.CompareAndSwap(last, now) {
		go s.verify(context.Background())
	}
}

// VerifyAfterReconnect checks whether the store was replaced, if the NATS connection has reconnected since the last check.
func (s *Store) VerifyAfterReconnect(ctx context.Context) {
	n := s.Client.Conn().Stats().Reconnects
	if n == s.id.reconnects.Load() {
		return
	}
	if decided := s.verify(ctx); decided {
		s.id.reconnects.Store(n)
	}
}

// verify checks whether the store was replaced, and reports whether the check was conclusive. Comparing the cluster UID is not
// enough, because a restore of all volumes keeps the UID. A reply with a lower revision is no proof either, because it may come
// from a lagging node or a deposed leader. So verify concludes that the store was replaced only if a linearizable read lacks a
// revision that the gateway had seen before the read began.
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
