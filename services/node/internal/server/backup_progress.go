package server

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/system/background"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// This file builds the pages of the backups that clients read from this node.
//
// A backup is the state at one moment, which the client fetches page by page, each with a request of its own. The requests carry
// the position, so the node needs no session. But two things must outlast a request, and [backupsInProgress] has both:
//
//   - A compaction between two pages could discard the state that is being read. So [backupsInProgress.Page] holds the store's view open
//     until the next page. The number of views and their lifetime are bounded. A backup without a held view continues, unless its
//     state has been discarded; then it fails.
//   - Building pages takes processor time and disk bandwidth from writes. So while the store is being written, [backupsInProgress.Pause]
//     delays each further page in proportion to the time that the previous page took.
//
// A view has one owner at a time: backupsInProgress owns it between two pages, and a read worker owns it while building a page.

const (
	// viewHeldFor is how long a backup's view stays open between two pages, and viewsHeldMax is the most views that are held at a time.
	viewHeldFor  = 30 * time.Second
	viewsHeldMax = 8
)

// backupsInProgress has the state of a node's backups in progress. Its zero value is ready to use, from any goroutine.
type backupsInProgress struct {
	// last describes the most recent page of any backup.
	last atomic.Pointer[pageWork]

	mu   sync.Mutex
	held map[store.TS]*heldView
}

// pageWork records when the work on a page began and ended, and the store's revision when it began.
type pageWork struct {
	began, ended time.Time
	revision     int64
}

// Page encodes the page that a client asks for, with about size bytes. Unless that is the last page, it holds the backup's view
// open for the next one.
func (b *backupsInProgress) Page(p *mvcc.Published, ask *kvpb.BackupRequest, clusterID uint64, size int) ([]byte, error) {
	q, err := mvcc.NewBackupQuery(ask) // a page advances its query, so each attempt needs a new one
	if err != nil {
		return nil, err
	}
	began := time.Now()
	q.Held = b.take(q.Moment())
	page, err := p.Backup(q, time.Now().UnixMilli(), clusterID, size)
	if q.Held != nil {
		b.hold(q.Moment(), q.Held)
	}
	b.last.Store(&pageWork{began, time.Now(), p.Revision})
	return page, err
}

// Pause waits before the next page of a backup, to keep backups within the node's budget for background work. revision is the
// store's current revision; if nothing was written since the last page began, Pause does not wait. The time that the client has
// taken since the last page counts as part of the pause. The pause ends long before the request times out, and before the
// backup's view of the store is closed.
func (b *backupsInProgress) Pause(budget *background.Budget, revision int64, timeout time.Duration) {
	if last := b.last.Load(); last != nil && last.revision != revision {
		ctx, cancel := context.WithTimeout(context.Background(), min(timeout, viewHeldFor)/4)
		defer cancel()
		budget.Pause(ctx, last.began, last.ended, background.Least.Floor)
	}
}

// heldView wraps a view of the store. Each call of hold makes a new wrapper, so that the timer of an earlier call can tell that
// it must not close the view.
type heldView struct{ store.View }

// take removes the view that is held for a timestamp, and returns it. It returns nil if there is none.
func (b *backupsInProgress) take(ts store.TS) store.View {
	b.mu.Lock()
	defer b.mu.Unlock()
	v := b.held[ts]
	if v == nil {
		return nil
	}
	delete(b.held, ts)
	return v.View
}

// hold keeps a view open for viewHeldFor. It closes the view at once if one is already held for the timestamp, or if viewsHeldMax are
// held.
func (b *backupsInProgress) hold(ts store.TS, view store.View) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.held == nil {
		b.held = map[store.TS]*heldView{}
	}
	if b.held[ts] != nil || len(b.held) >= viewsHeldMax {
		view.Close()
		return
	}
	v := &heldView{view}
	b.held[ts] = v
	time.AfterFunc(viewHeldFor, func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		if b.held[ts] == v {
			delete(b.held, ts)
			v.Close()
		}
	})
}
