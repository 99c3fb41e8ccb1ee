//go:build linux

package main

import (
	"context"
	"encoding/json"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/check"
)

// etcdWatcher watches everything through etcd's API. When it loses its stream, it goes on
// behind what it has.
type etcdWatcher struct {
	l    *load
	work *watchWork
	etcd etcdCaller
	log  *check.Watch   // nil: the next stream begins a watch
	logs []*check.Watch // all of them
}

// etcdWatchRetry is the pause between two streams.
const etcdWatchRetry = 100 * time.Millisecond

// run watches until the phase ends, and then until it has everything.
func (w *etcdWatcher) run() {
	during, over := context.WithCancel(context.Background())
	go func() {
		<-w.work.end
		over()
	}()
	w.watch(during)
	after, cancel := context.WithTimeout(context.Background(), healPatience)
	defer cancel()
	w.watch(after)
	if w.log != nil {
		w.log.Ended = true // or it had its time: let the judgement name what is missing
	}
}

func (w *etcdWatcher) watch(ctx context.Context) {
	for ctx.Err() == nil && !w.complete() {
		w.stream(ctx)
		select {
		case <-ctx.Done():
		case <-time.After(etcdWatchRetry):
		}
	}
}

// complete: the phase is over, and the watch has all of it.
func (w *etcdWatcher) complete() bool {
	select {
	case <-w.work.end:
		return w.log == nil || !w.work.last.After(w.through())
	default:
		return false
	}
}

func (w *etcdWatcher) through() api.Position { return w.log.Steps[len(w.log.Steps)-1].Through }

// etcdWatchRequest is everything from a revision on, 0 for from now on.
type etcdWatchRequest struct {
	Create struct {
		Key      []byte `json:"key"`
		RangeEnd []byte `json:"range_end"`
		Start    int64  `json:"start_revision,string"`
		Progress bool   `json:"progress_notify"`
	} `json:"create_request"`
}

// stream takes what one stream delivers, until it ends or is complete.
func (w *etcdWatcher) stream(ctx context.Context) {
	asked := w.l.rec.now()
	var req etcdWatchRequest
	req.Create.Key, req.Create.RangeEnd, req.Create.Progress = []byte{0}, []byte{0}, true
	if w.log != nil {
		req.Create.Start = w.through().Revision + 1
	}
	body, err := json.Marshal(req)
	if err != nil {
		panic(err) // numbers and bytes
	}
	r, err := w.etcd.post(ctx, "/v3/watch", body)
	if err != nil {
		return
	}
	defer r.Close()
	for d := json.NewDecoder(r); !w.complete(); {
		var m etcdWatchMessage
		if d.Decode(&m) != nil || !w.take(asked, &m.Result) {
			return
		}
	}
}

type etcdWatchMessage struct {
	Result etcdWatchResponse `json:"result"`
}

type etcdWatchResponse struct {
	Header struct {
		Revision int64 `json:"revision,string"`
	} `json:"header"`
	Created   bool              `json:"created"`
	Canceled  bool              `json:"canceled"`
	Compacted int64             `json:"compact_revision,string"`
	Events    []json.RawMessage `json:"events"`
}

// take records a response. It returns false where the watch cannot go on.
func (w *etcdWatcher) take(asked int64, r *etcdWatchResponse) bool {
	at, through := w.l.rec.now(), api.End(r.Header.Revision)
	switch {
	case r.Compacted != 0:
		if w.log != nil {
			w.log.Compacted = r.Compacted
		}
		w.log = nil
		return false
	case r.Canceled, r.Header.Revision == 0: // an error has no header
		return false
	case r.Created && w.log == nil:
		w.log = &check.Watch{Name: "of etcd's API", Key: []byte{0}, End: []byte{0}, Asked: asked, Steps: []check.Step{{At: at, Through: through}}}
		w.logs = append(w.logs, w.log)
		w.l.rec.watch(w.log)
	case r.Created:
		w.log.Steps = append(w.log.Steps, check.Step{At: at, Through: w.through(), Resumed: true})
	case len(r.Events) == 0:
		w.log.Steps = append(w.log.Steps, check.Step{At: at, Through: through})
	}
	for i, raw := range r.Events {
		e := &kvpb.Event{}
		if err := fromEtcd(raw, e); err != nil {
			w.l.c.fail("an event of etcd's API: %v: %s", err, raw)
			return false
		}
		if revision := e.Kv.ModRevision; i == 0 || w.through() != api.End(revision) {
			w.log.Steps = append(w.log.Steps, check.Step{At: at, Revision: revision, Through: api.End(revision)})
		}
		step := &w.log.Steps[len(w.log.Steps)-1]
		step.Events = append(step.Events, e)
	}
	return true
}

// fill adds to the events what etcd's do not tell: their places in a revision, which has
// a key once, and whether they come from a lease that ran out.
func (w *etcdWatcher) fill(committed []*kvpb.Event) {
	type place struct {
		revision int64
		key      string
	}
	known := map[place]*kvpb.Event{}
	for _, e := range committed {
		known[place{e.Kv.ModRevision, string(e.Kv.Key)}] = e
	}
	for _, log := range w.logs {
		for _, s := range log.Steps {
			for _, e := range s.Events {
				if is := known[place{e.Kv.ModRevision, string(e.Kv.Key)}]; is != nil {
					e.Sub, e.Expired, e.Kv.TtlMillis = is.Sub, is.Expired, is.Kv.TtlMillis
				}
			}
		}
	}
}
