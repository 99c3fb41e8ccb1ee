//go:build linux

package main

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	idleClients = 2
	// idleWatches is how many watches of everything an idle client has, so that in
	// seconds there is more for it than a gateway keeps.
	idleWatches = 16
)

// idle is a client that reads nothing for a long time, at one gateway after the other. It
// uses the gRPC stream itself: etcd's client would read, and keep it all.
func (work *etcdWatchWork) idle(id int) {
	for n, over := id*gatewaysCount, false; !over; n++ {
		c := work.l.c.dialEtcd(oneOf(work.l.c.endpoints(), n))
		over = work.readLate(c, fmt.Sprintf("idle client %d", id), 2*time.Second+rand.N(10*time.Second))
		c.Close()
	}
}

// readLate watches and reads after a while what came since. It reports whether the
// phase is over.
func (work *etcdWatchWork) readLate(c *clientv3.Client, name string, unread time.Duration) (over bool) {
	l := work.l
	ctx, cancel := context.WithCancel(work.ctx)
	defer cancel()
	stream, err := pb.NewWatchClient(c.ActiveConnection()).Watch(ctx)
	views := map[int64]*view{}
	for id := int64(1); id <= idleWatches && err == nil; id++ {
		v := work.newView(fmt.Sprintf("%d of %s", id, name), "\x00", "\x00", l.revised.Load()+1)
		views[id] = v
		err = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{
			WatchId: id, Key: v.Key, RangeEnd: v.End, StartRevision: v.Since.Revision + 1, PrevKv: true}}})
	}
	if err != nil {
		unread = retryPause // its gateway is down
	}
	select {
	case <-l.watches.end:
		over = true
	case <-time.After(unread):
	}
	upTo := l.col.revision()
	behind := func(id int64) bool { return views[id].Compacted == 0 && views[id].through() < upTo }
	for err == nil && slices.ContainsFunc(slices.Collect(maps.Keys(views)), behind) {
		var r *pb.WatchResponse
		if r, err = stream.Recv(); err == nil { // else the gateway was struck meanwhile
			views[r.WatchId].take(l.rec.now(), clientv3.WatchResponse{Header: r.Header, Events: r.Events, CompactRevision: r.CompactRevision, Created: r.Created})
		}
	}
	return over
}
