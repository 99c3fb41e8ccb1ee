package live

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const (
	// finishTimeout bounds the wait for the remaining changes after the writers have stopped.
	finishTimeout = time.Minute
	// reportInterval is how often ongoing writes are reported.
	reportInterval = 5 * time.Second
	// pageBytes is the approximate size of a page. A page always holds whole revisions.
	pageBytes = 1 << 20
)

// Follow adds the changes after the snapshot to the backup, until etcd's writers have stopped. It assumes that they have stopped
// when ctx ends. If idle is not 0, it also assumes so after that long without a change. The backup then has everything that was
// written before that moment. Follow returns the last revision.
//
// While there are changes, report is called periodically with the newest change.
func (s *Source) Follow(ctx context.Context, idle time.Duration, report func(revision int64, key string, deleted bool)) (int64, error) {
	if err := s.untilStopped(ctx, idle, report); err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), finishTimeout)
	defer cancel()
	newest, err := s.newest(ctx)
	for err == nil && s.revision < newest {
		select {
		case r, open := <-s.watch:
			err = s.take(r, open)
		case <-ctx.Done():
			err = fmt.Errorf("etcd has sent changes only up to revision %d within %v, but is at revision %d", s.revision, finishTimeout, newest)
		}
	}
	if err != nil {
		return 0, err
	}
	return s.revision, s.finish(context.WithoutCancel(ctx)) // each request has its own timeout
}

func (s *Source) untilStopped(ctx context.Context, idle time.Duration, report func(revision int64, key string, deleted bool)) error {
	silence, ticker := time.NewTimer(idle), time.NewTicker(reportInterval)
	defer ticker.Stop()
	if idle == 0 {
		silence.Stop()
	}
	var last *clientv3.Event // the newest event, until it is reported
	for {
		select {
		case r, open := <-s.watch:
			if err := s.take(r, open); err != nil {
				return err
			}
			if n := len(r.Events); n > 0 {
				last = r.Events[n-1]
				if idle > 0 {
					silence.Reset(idle)
				}
			}
		case <-ticker.C:
			if last != nil {
				report(last.Kv.ModRevision, string(last.Kv.Key), last.Type == mvccpb.Event_DELETE)
				last = nil
			}
		case <-silence.C:
			return nil
		case <-ctx.Done():
			return nil
		}
	}
}

// take adds the events of a watch response.
func (s *Source) take(r clientv3.WatchResponse, open bool) error {
	if err := r.Err(); err != nil || !open {
		return fmt.Errorf("etcd stopped sending changes: run the import again (%w)", cmp.Or(err, errWatchEnded))
	}
	return s.events(r.Events)
}

var errWatchEnded = errors.New("the watch has ended")

// events adds events to the backup, except those that the snapshot already has. They must be whole revisions.
func (s *Source) events(events []*clientv3.Event) error {
	for len(events) > 0 && events[0].Kv.ModRevision <= s.revision {
		events = events[1:]
	}
	page, bytes := &kvpb.BackupPage{TimeMillis: time.Now().UnixMilli()}, 0
	var sub int64
	for i, e := range events {
		kv := e.Kv
		out := &kvpb.Event{Sub: sub, Kv: &kvpb.KeyValue{Key: kv.Key, ModRevision: kv.ModRevision}}
		if e.Type == mvccpb.Event_PUT {
			out.Kv = &kvpb.KeyValue{
				Key: kv.Key, Value: kv.Value, Lease: kv.Lease,
				CreateRevision: kv.CreateRevision, ModRevision: kv.ModRevision, Version: kv.Version,
			}
		} else {
			out.Type = kvpb.Event_DELETE
		}
		page.Events, bytes, sub = append(page.Events, out), bytes+len(kv.Key)+len(kv.Value), sub+1
		if i+1 < len(events) && events[i+1].Kv.ModRevision == kv.ModRevision {
			continue
		}
		out.Last, sub, s.revision, page.Revision = true, 0, kv.ModRevision, kv.ModRevision
		if bytes < pageBytes && i+1 < len(events) {
			continue
		}
		if err := s.cfg.Add(page); err != nil {
			return err
		}
		page, bytes = &kvpb.BackupPage{TimeMillis: page.TimeMillis}, 0
	}
	return nil
}
