//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/kvorum/kvorum/internal/testkit/check"
	"github.com/kvorum/kvorum/internal/testkit/check/workload"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const (
	etcdWatchers = 15
	// progressEvery is how often the watches of a client are asked for progress.
	progressEvery = 100 * time.Millisecond
)

// etcdWatchWork is the watches of etcd's API in one phase.
type etcdWatchWork struct {
	l        *load
	ctx      context.Context // ends when all watches have, or have had their time
	watching sync.WaitGroup

	mu    sync.Mutex
	views []*view
}

// view is what one watch saw, in the checker's words.
type view struct{ check.Watch }

// newView begins to record a watch of a range from a revision on, 0 from now on.
func (work *etcdWatchWork) newView(what string, key, end string, from int64) *view {
	l := work.l
	v := &view{Watch: check.Watch{Name: fmt.Sprintf("%s, phase %d", what, l.phase), Key: []byte(key), End: []byte(end), Asked: l.rec.now()}}
	if from > 0 {
		since := api.End(from - 1)
		v.Since = &since
	}
	l.rec.watch(&v.Watch)
	work.mu.Lock()
	defer work.mu.Unlock()
	work.views = append(work.views, v)
	return v
}

// through is the revision up to which it has everything.
func (v *view) through() int64 {
	if n := len(v.Steps); n > 0 {
		return v.Steps[n-1].Through.Revision
	}
	if v.Since != nil {
		return v.Since.Revision
	}
	return 0
}

// take records a response. It returns false where the watch cannot go on.
func (v *view) take(at int64, r clientv3.WatchResponse) bool {
	switch {
	case r.CompactRevision != 0:
		v.Compacted = r.CompactRevision
		return false
	case r.Created:
		if v.Since == nil && len(v.Steps) == 0 {
			v.Steps = append(v.Steps, check.Step{At: at, Through: api.End(r.Header.Revision)})
		}
	case len(r.Events) == 0:
		v.Steps = append(v.Steps, check.Step{At: at, Through: api.End(r.Header.Revision)})
	}
	for i, e := range r.Events {
		if revision := e.Kv.ModRevision; i == 0 || r.Events[i-1].Kv.ModRevision != revision {
			if v.Since == nil && len(v.Steps) == 1 && revision == v.through() {
				// When it loses its connection before the first event, etcd's client
				// begins anew with the revision that the watch began after.
				v.Steps[0].Through = api.End(revision - 1)
			}
			v.Steps = append(v.Steps, check.Step{At: at, Revision: revision, Through: api.End(revision)})
		}
		step := &v.Steps[len(v.Steps)-1]
		step.Events = append(step.Events, &kvpb.Event{Type: kvpb.Event_Type(e.Type), Kv: keyValue(e.Kv), PrevKv: keyValue(e.PrevKv)})
	}
	return true
}

// etcdWatcher watches one range, with one watch after the other.
type etcdWatcher struct {
	*etcdWatchWork
	id      int
	rng     *rand.Rand
	clients []*clientv3.Client // one of them for each watch
	// patient: what comes after a lost connection is the client library's.
	patient bool
	*view
}

// startEtcdWatches lets watches share few clients, and so streams, in which some are
// late while others are not.
func startEtcdWatches(l *load) *etcdWatchWork {
	ctx, cancel := context.WithCancel(context.Background())
	work := &etcdWatchWork{l: l, ctx: ctx}
	clients := append(l.c.newEtcdCaller(0).clients, l.c.newEtcdCaller(2).clients...)
	for _, c := range clients {
		l.watching.Go(func() { work.requestProgress(c) })
	}
	for id := range etcdWatchers {
		w := &etcdWatcher{etcdWatchWork: work, id: id, rng: rand.New(rand.NewPCG(uint64(l.phase), uint64(700+id))), clients: clients, patient: id%3 == 0}
		work.watching.Go(w.run)
	}
	for id := range idleClients {
		work.watching.Go(func() { work.idle(id) })
	}
	l.watching.Go(func() {
		defer cancel()
		<-l.watches.end
		defer time.AfterFunc(healPatience, cancel).Stop()
		for _, c := range clients {
			c.SetEndpoints(l.c.endpoints()...) // its only node may have been replaced
		}
		work.watching.Wait()
		etcdCaller{clients: clients}.close()
	})
	return work
}

func (work *etcdWatchWork) requestProgress(c *clientv3.Client) {
	for tick := time.Tick(progressEvery); work.ctx.Err() == nil; <-tick {
		// Lost with a connection, as they may be.
		_ = c.RequestProgress(work.ctx)
		_ = c.RequestProgress(clientv3.WithRequireLeader(work.ctx))
	}
}

func (w *etcdWatcher) run() {
	for again := false; w.ctx.Err() == nil; {
		if !again {
			w.begin()
		}
		var done bool
		if again, done = w.watch(); done {
			return
		}
	}
}

// begin draws where the next watch begins: now, in the past or in the future.
func (w *etcdWatcher) begin() {
	from := int64(0)
	switch seen := w.l.revised.Load(); w.rng.IntN(3) {
	case 0:
		from = max(w.l.col.start.Revision, seen-w.rng.Int64N(2*keptRevisions)) + 1
	case 1:
		from = seen + 1 + w.rng.Int64N(50)
	}
	r := workload.Watched[w.id%len(workload.Watched)]
	w.view = w.newView(fmt.Sprintf("etcd watcher %d", w.id), r.Key, r.End, from)
}

// resumes records that the next watch goes on where this one stands, if that is
// known.
func (w *etcdWatcher) resumes() bool {
	if w.Since == nil && len(w.Steps) == 0 {
		return false
	}
	w.Steps = append(w.Steps, check.Step{At: w.l.rec.now(), Through: api.End(w.through()), Resumed: true})
	return true
}

// open begins a watch where the last one stands, or where it is drawn to.
func (w *etcdWatcher) open(ctx context.Context) clientv3.WatchChan {
	if !w.patient && w.rng.IntN(2) == 0 {
		ctx = clientv3.WithRequireLeader(ctx)
	}
	opts := append(within(w.End), clientv3.WithPrevKV(), clientv3.WithCreatedNotify())
	if w.rng.IntN(2) == 0 {
		opts = append(opts, clientv3.WithProgressNotify())
	}
	if w.Since != nil || len(w.Steps) > 0 {
		opts = append(opts, clientv3.WithRev(w.through()+1))
	}
	return w.clients[w.rng.IntN(len(w.clients))].Watch(ctx, string(w.Key), opts...)
}

// watch watches until it is time for something else: to go on by hand behind what
// was delivered, to begin with another watch, or to end.
func (w *etcdWatcher) watch() (again, done bool) {
	ctx, cancel := context.WithCancel(w.ctx)
	defer cancel()
	responses := w.open(ctx)
	var lifetime <-chan time.Time
	if !w.patient {
		lifetime = time.After(time.Duration(w.rng.Int64N(int64(4 * time.Second))))
	}
	for over := w.l.watches.end; ; {
		select {
		case r, open := <-responses:
			switch {
			case !w.patient && errors.Is(rpctypes.Error(r.Err()), rpctypes.ErrNoLeader):
				time.Sleep(retryPause) // it may be so for a while
				return w.resumes(), false
			case w.ctx.Err() != nil:
				w.Ended = true // it had its time: let the judgement name what is missing
				return false, true
			case !open || r.Err() != nil && r.CompactRevision == 0:
				w.l.c.fail("%s ended: %v", w.Name, r.Err())
				return false, true
			case !w.take(w.l.rec.now(), r):
				return false, false
			}
		case <-lifetime:
			if over != nil { // else it is the last one
				return w.rng.IntN(3) > 0 && w.resumes(), false
			}
		case <-over:
			over = nil
		}
		if over == nil && w.through() >= w.l.watches.last.Revision {
			w.Ended = true
			return false, true
		}
	}
}
