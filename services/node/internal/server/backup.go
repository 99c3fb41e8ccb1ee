package server

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/flow/background"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/member"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/libs/core/replica"
	"github.com/kvorum/kvorum/libs/core/store"
	"github.com/kvorum/kvorum/services/node/wire"
)

// The approximate size of a page. JSON can be several times as large as protobuf.
const (
	backupPageBytes     = api.MaxAnswerBytes
	backupPageBytesJSON = 1 << 20
)

// backup answers with a page of a backup, as an expensive read.
func backup(r *request) {
	ask := r.Parsed.Ask.(*kvpb.BackupRequest)
	if ask.Saved {
		whenPermitted(r, func() { backupSaved(r) })
		return
	}
	q, err := mvcc.NewBackupQuery(ask)
	if err != nil {
		r.Fail(err)
		return
	}
	rd := &readRequest{request: r}
	rd.serve = func(r *request, p *mvcc.Published) (wire.Answer, error) {
		if !rd.expensive {
			return wire.Answer{}, errExpensive
		}
		size := backupPageBytes
		if r.Parsed.JSON() {
			size = backupPageBytesJSON
		}
		// A page ends after the value that fills it, so one that does not fit is made again, smaller.
		for size = min(size, r.Parsed.BodyBytesMax(nil)/4*3); ; size /= 2 {
			a, err := backupPage(r, p, size)
			switch {
			case err == nil && r.Parsed.Fits(a), err != nil && api.KindOf(err) != api.KindTooLarge:
				return a, err
			case err == nil && !r.Parsed.JSON() && r.Parsed.FitsLarge(a): // it ends with a large value
				return a, nil
			case size <= 1:
				return a, cmp.Or(err, r.Parsed.ErrTooLarge(a))
			}
			// The page is dropped, and so is its share of the memory for reads.
			r.server.gathered.Add(r.Sender(), -rd.gathered)
			rd.gathered = 0
		}
	}
	if q.Newest() {
		r.server.Raft.Read(rd, r.deadline)
		return
	}
	index, revision := q.Awaits()
	// The client chose the position, so waiting for it does not mean that this node is behind.
	awaited := member.Awaited{Since: r.deadline, Index: index, Revision: revision, Reads: []replica.Read{{Deadline: r.deadline, Tag: rd}}}
	go func() {
		r.server.backups.pause(&r.server.Data.Budget, r.server.Raft.State().Revision, r.Left())
		r.server.Raft.Await(awaited)
	}()
}

// backupPage encodes the page that a request asks for, with about size bytes.
func backupPage(r *request, p *mvcc.Published, size int) (wire.Answer, error) {
	q, err := mvcc.NewBackupQuery(r.Parsed.Ask.(*kvpb.BackupRequest)) // a page advances its query
	if err != nil {
		return wire.Answer{}, err
	}
	began := time.Now()
	defer func() { r.server.backups.last.Store(&pageWork{began, time.Now(), p.Revision}) }()
	q.Held = r.server.backups.take(q.Moment())
	page, err := p.Backup(q, time.Now().UnixMilli(), r.server.Data.ClusterID, size)
	if q.Held != nil {
		r.server.backups.hold(q.Moment(), q.Held)
	}
	if err != nil {
		return wire.Answer{}, err
	}
	return r.Parsed.Encoded(page, &kvpb.BackupPage{}, p.Revision)
}

// backupSaved records a client's report of a completed backup.
func backupSaved(r *request) {
	r.server.backups.saved.Store(time.Now().Unix())
	p := r.server.Raft.State()
	r.answer(&kvpb.BackupPage{Revision: p.Revision, ClusterId: r.server.Data.ClusterID, ClusterUid: p.Roster.GetUid()}, p.Revision, nil)
}

// LastBackup is the Unix time of the last report of a backup to this server, 0 for none.
func (s *Server) LastBackup() int64 { return s.backups.saved.Load() }

const (
	// heldFor is how long a client may take between two pages before a compaction can end
	// its backup, and heldMax how many backups have that protection.
	heldFor = 30 * time.Second
	heldMax = 8
)

// backups keeps the state of each backup in progress readable, whatever is compacted meanwhile.
type backups struct {
	saved atomic.Int64 // see LastBackup
	last  atomic.Pointer[pageWork]

	mu   sync.Mutex
	held map[store.TS]*heldView
}

// pageWork is when a page was made, and the store's revision before that.
type pageWork struct {
	began, ended time.Time
	revision     int64
}

// pause pays for the last page, unless nothing was written since it began. The client's own time for a page is part of
// the pause, which ends long before the request times out or the backup's view is closed.
func (b *backups) pause(budget *background.Budget, revision int64, timeout time.Duration) {
	if last := b.last.Load(); last != nil && last.revision != revision {
		ctx, cancel := context.WithTimeout(context.Background(), min(timeout, heldFor)/4)
		defer cancel()
		budget.Pause(ctx, last.began, last.ended, background.Least.Floor)
	}
}

type heldView struct{ store.View }

// take hands the view at a timestamp, if one is held, to one caller.
func (b *backups) take(ts store.TS) store.View {
	b.mu.Lock()
	defer b.mu.Unlock()
	v := b.held[ts]
	if v == nil {
		return nil
	}
	delete(b.held, ts)
	return v.View
}

func (b *backups) hold(ts store.TS, view store.View) {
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
