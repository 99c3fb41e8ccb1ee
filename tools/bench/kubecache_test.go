package main

import (
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/kvorum/kvorum/tools/bench/internal/stats"
)

// TestCacheTellsOfMistakes: what a watch does wrong is found at once.
func TestCacheTellsOfMistakes(t *testing.T) {
	put := func(revision, create, prev int64) *clientv3.Event {
		e := &clientv3.Event{Kv: &mvccpb.KeyValue{Key: []byte("/a"), Value: make([]byte, 8), CreateRevision: create, ModRevision: revision}}
		if prev > 0 {
			e.PrevKv = &mvccpb.KeyValue{ModRevision: prev}
		}
		return e
	}
	gone := func(revision, prev int64) *clientv3.Event {
		return &clientv3.Event{Type: clientv3.EventTypeDelete, Kv: &mvccpb.KeyValue{Key: []byte("/a"), ModRevision: revision}, PrevKv: &mvccpb.KeyValue{ModRevision: prev}}
	}
	for name, x := range map[string]struct {
		events []*clientv3.Event // each in a response of its own
		wrong  bool
	}{
		"all is well":        {events: []*clientv3.Event{put(5, 2, 2), gone(6, 5), put(8, 8, 0), put(9, 8, 8)}},
		"one was lost":       {events: []*clientv3.Event{put(6, 2, 5)}, wrong: true},
		"a delete was lost":  {events: []*clientv3.Event{put(6, 6, 0)}, wrong: true},
		"one comes again":    {events: []*clientv3.Event{put(5, 2, 2), put(5, 2, 2)}, wrong: true},
		"an old one comes":   {events: []*clientv3.Event{put(3, 2, 2)}, wrong: true},
		"without the former": {events: []*clientv3.Event{put(5, 2, 0)}, wrong: true},
	} {
		was := int64(2)
		c := &cache{of: &apiservers{origin: time.Now()}, objects: map[string]*int64{"/a": &was}, at: 4, changed: make(chan struct{}), took: stats.NewLatencies()}
		for _, e := range x.events {
			c.take(clientv3.WatchResponse{Events: []*clientv3.Event{e}})
		}
		if (c.err != nil) != x.wrong {
			t.Errorf("%s: %v", name, c.err)
		}
	}
}
