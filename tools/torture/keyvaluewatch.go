//go:build linux

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/check"
	"github.com/kvorum/kvorum/internal/testkit/check/workload"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// keyValueFilters are what the KeyValue watchers watch, with the prefix of the native keys.
var keyValueFilters = []struct{ filter, prefix string }{{">", "/k/"}, {"hot.*", "/k/hot/"}, {"many.01.>", "/k/many/01/"}}

// keyValueWatcher watches with nats.go, which resumes by itself after a fault.
type keyValueWatcher struct {
	work   *keyValueWork
	id, n  int
	bucket *bucketConn
	// final is each watched key's last change in the phase, once the phase is over.
	final    map[string]*kvpb.Event
	deadline time.Time // for receiving them
}

func (work *keyValueWork) startWatchers() error {
	for i := range keyValueFilters {
		b, err := work.connect(work.l.urls(i), i == 1)
		if err != nil {
			return err
		}
		w := &keyValueWatcher{work: work, id: i, bucket: b}
		work.l.watching.Go(w.run)
	}
	return nil
}

func (w *keyValueWatcher) matches(key string) bool {
	return workload.IsEntryKey(key) && strings.HasPrefix(key, keyValueFilters[w.id].prefix)
}

func (w *keyValueWatcher) run() {
	defer func() { w.bucket.js.Conn().Close() }()
	for l := w.work.l; !w.aborted() && (!w.bucket.open() || !w.watch()); time.Sleep(retryPause) {
		if !w.over() {
			continue
		}
		if time.Now().After(w.deadline) {
			l.c.fail("KeyValue watcher %d could not watch a healthy cluster for %v", w.id, healPatience)
		} else if nc := w.bucket.js.Conn(); !nc.IsConnected() { // its node may have been replaced
			if b, err := w.work.connect(l.c.urls(), true); err == nil {
				nc.Close()
				w.bucket = b
			}
		}
	}
}

// aborted reports that the phase has failed, so that its history will not be checked.
func (w *keyValueWatcher) aborted() bool {
	return !w.work.l.c.alive() || w.over() && w.work.l.watches.last == api.Position{}
}

// over reports whether the phase has ended.
func (w *keyValueWatcher) over() bool {
	l := w.work.l
	select {
	case <-l.watches.end:
	default:
		return false
	}
	if w.final == nil {
		w.final, w.deadline = map[string]*kvpb.Event{}, time.Now().Add(healPatience)
		for _, e := range append(check.Before(l.col.start), l.col.events...) {
			if w.matches(string(e.Kv.Key)) {
				w.final[string(e.Kv.Key)] = e
			}
		}
	}
	return true
}

// watch records one watch, and reports whether it lasted until the end of the phase. The first
// watcher keeps its watch as long as the client does; the others start new ones during faults.
func (w *keyValueWatcher) watch() bool {
	l, nc := w.work.l, w.bucket.js.Conn()
	w.n++
	log := &check.KeyValueWatch{Name: fmt.Sprintf("phase %d watcher %d.%d", l.phase, w.id, w.n), Matches: w.matches, Asked: l.rec.now()}
	reconnects, began := nc.Stats().Reconnects, time.Now()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	timeout := time.AfterFunc(5*time.Second, cancel) // for the request only: the context also ends the watch
	watcher, err := w.bucket.kv.Watch(ctx, keyValueFilters[w.id].filter)
	timeout.Stop()
	if err != nil {
		return false
	}
	defer stopWatcher(watcher)
	w.work.mu.Lock()
	w.work.watches = append(w.work.watches, log)
	w.work.mu.Unlock()

	renew := began.Add(3*time.Second + rand.N(20*time.Second))
	tick := time.NewTicker(retryPause)
	defer tick.Stop()
	seen, initialized := map[string]int64{}, false
	for !w.aborted() {
		select {
		case e, open := <-watcher.Updates():
			switch {
			case !open:
				return false
			case e == nil:
				initialized = true
				if nc.Stats().Reconnects == reconnects && time.Since(began) < time.Second { // the consumer is the first one
					log.Initialized, log.Initial = l.rec.now(), len(log.Entries)
				}
			case workload.IsEntryKey(nativeKey(e.Key())):
				entry := check.KeyValueEntry{At: l.rec.now(), Key: nativeKey(e.Key()), Value: e.Value(), Revision: int64(e.Revision()), Deleted: e.Operation() != jetstream.KeyValuePut}
				log.Entries, seen[entry.Key] = append(log.Entries, entry), entry.Revision
			}
		case now := <-tick.C:
			switch {
			case !w.over():
				if w.id > 0 && now.After(renew) {
					return false
				}
			case initialized && w.caughtUp(seen), now.After(w.deadline): // the check names what is missing
				log.Ended = true
				return true
			case !nc.IsConnected():
				return false
			}
		}
	}
	return true
}

// stopWatcher also empties the channel, on which the client's goroutine may be blocked.
func stopWatcher(watcher jetstream.KeyWatcher) {
	_ = watcher.Stop() // it may have ended already
	for {
		select {
		case _, open := <-watcher.Updates():
			if !open {
				return
			}
		default:
			return
		}
	}
}

func (w *keyValueWatcher) caughtUp(seen map[string]int64) bool {
	for key, e := range w.final {
		if revision, known := seen[key]; revision < e.Kv.ModRevision && (known || e.Type == kvpb.Event_PUT) {
			return false
		}
	}
	return true
}

// judgeWatches checks the watches against the merged history.
func (work *keyValueWork) judgeWatches(h check.History) error {
	watches := make([]check.KeyValueWatch, len(work.watches))
	for i, w := range work.watches {
		watches[i] = *w
	}
	return check.KeyValueWatches(h, bucketHistory, watches)
}

// keyValueCount is how much of the KeyValue API was checked.
type keyValueCount struct {
	Calls   int `json:"calls"`
	Unknown int `json:"unknown_writes"`
	Watches int `json:"watches"`
	Entries int `json:"watched_entries"`
}

func (n *keyValueCount) add(work *keyValueWork) {
	n.Calls += len(work.calls)
	for _, op := range work.calls {
		if op.Return == check.Unknown {
			n.Unknown++
		}
	}
	n.Watches += len(work.watches)
	for _, w := range work.watches {
		n.Entries += len(w.Entries)
	}
}
