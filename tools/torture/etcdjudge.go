//go:build linux

package main

import (
	"errors"
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/internal/testkit/check"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// completeEtcd adds to the records of etcd's clients what its API does not tell, and checks that
// their events have the previous values. events begin with the store before the phase.
func completeEtcd(ops []check.Op, views []*view, events []*kvpb.Event) error {
	compactions := slices.DeleteFunc(slices.Clone(ops), func(op check.Op) bool {
		_, compacts := op.Request.(*kvpb.CompactRequest)
		return !compacts || op.Err != nil
	})
	for _, op := range ops {
		var e *api.Error
		if errors.As(op.Err, &e) && e.Kind == api.KindCompacted && e.Compacted == 0 {
			e.Compacted = compactedBy(compactions, op.Return)
		}
	}
	type change struct { // a revision changes a key once
		revision int64
		key      string
	}
	committed, replaces, exists := map[change]*kvpb.Event{}, map[change]bool{}, map[string]bool{}
	for _, e := range events {
		c := change{e.Kv.ModRevision, string(e.Kv.Key)}
		committed[c], replaces[c], exists[c.key] = e, exists[c.key], e.Type == kvpb.Event_PUT
	}
	for _, v := range views {
		for _, s := range v.Steps {
			for _, e := range s.Events {
				c := change{e.Kv.ModRevision, string(e.Kv.Key)}
				if is := committed[c]; is != nil {
					e.Sub, e.Expired, e.Kv.TtlMillis = is.Sub, is.Expired, is.Kv.TtlMillis
				}
				if e.PrevKv != nil {
					e.PrevKv.TtlMillis = committed[change{e.PrevKv.ModRevision, c.key}].GetKv().GetTtlMillis()
				} else if replaces[c] && compactedBy(compactions, s.At) < c.revision {
					return fmt.Errorf("%s: the previous value is missing, although it was not compacted: %v", v.Name, e)
				}
			}
		}
	}
	return nil
}

// compactedBy is the highest revision that the store may have been compacted at by
// a time, 0 for none.
func compactedBy(compactions []check.Op, at int64) (revision int64) {
	for _, op := range compactions {
		if op.Call <= at {
			revision = max(revision, op.Request.(*kvpb.CompactRequest).Revision)
		}
	}
	return revision
}
