// Package backups keeps the state of the backups that clients are reading from this node.
package backups

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/flow/background"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/libs/core/store"
)

const (
	// heldFor is how long a client may take between two pages before a compaction can end
	// its backup, and heldMax how many backups have that protection.
	heldFor = 30 * time.Second
	heldMax = 8
)

// InProgress keeps the state of each backup in progress readable, whatever is compacted meanwhile.
type InProgress struct {
	last atomic.Pointer[pageWork]

	mu   sync.Mutex
	held map[store.TS]*heldView
}

// pageWork is when a page was made, and the store's revision before that.
type pageWork struct {
	began, ended time.Time
	revision     int64
}

// Page encodes the page that a client asks for, with about size bytes. It then holds the backup's view for the next page.
func (b *InProgress) Page(p *mvcc.Published, ask *kvpb.BackupRequest, clusterID uint64, size int) ([]byte, error) {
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

// Pause pays for the last page, unless nothing was written since it began. The client's own time for a page is part of
// the pause, which ends long before the request times out or the backup's view is closed.
func (b *InProgress) Pause(budget *background.Budget, revision int64, timeout time.Duration) {
	if last := b.last.Load(); last != nil && last.revision != revision {
		ctx, cancel := context.WithTimeout(context.Background(), min(timeout, heldFor)/4)
		defer cancel()
		budget.Pause(ctx, last.began, last.ended, background.Least.Floor)
	}
}

type heldView struct{ store.View }

// take hands the view at a timestamp, if one is held, to one caller.
func (b *InProgress) take(ts store.TS) store.View {
	b.mu.Lock()
	defer b.mu.Unlock()
	v := b.held[ts]
	if v == nil {
		return nil
	}
	delete(b.held, ts)
	return v.View
}

func (b *InProgress) hold(ts store.TS, view store.View) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.held == nil {
		b.held = map[store.TS]*heldView{}
	}
	if b.held[ts] != nil || len(b.held) >= heldMax {
		view.Close()
		return
	}
	v := &heldView{view}
	b.held[ts] = v
	time.AfterFunc(heldFor, func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		if b.held[ts] == v {
			delete(b.held, ts)
			v.Close()
		}
	})
}
