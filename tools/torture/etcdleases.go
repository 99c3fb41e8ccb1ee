//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/kvorum/kvorum/internal/testkit/check"
)

const etcdLeaseClients = 6

// change changes the record of a lease, if there is one.
func (work *leaseWork) change(id int64, do func(*check.Lease)) {
	work.mu.Lock()
	defer work.mu.Unlock()
	if x := work.seen[id]; x != nil {
		do(x)
	}
}

// leaseGone takes note of a lease that was seen to be over.
func (l *load) leaseGone(id int64, how string) {
	l.leases.change(id, func(x *check.Lease) {
		if x.Gone == 0 {
			x.Gone, x.How = l.rec.now(), how
		}
	})
}

func (l *load) startEtcdLeases() {
	for i := range etcdLeaseClients {
		endpoints := l.c.endpoints()
		if i%2 == 0 {
			endpoints = oneOf(endpoints, i)
		}
		c := l.c.dialEtcd(endpoints, grpc.WithChainStreamInterceptor(l.hearRenewals))
		rng := rand.New(rand.NewPCG(uint64(l.phase), uint64(400+i)))
		l.writing.Go(func() {
			defer c.Close()
			for l.wait(retryPause) {
				l.etcdLease(c, fmt.Sprintf("/lease/etcd-%d", i), rng)
			}
		})
	}
}

// etcdLease is the life of one lease. Failures of the cluster end it early; that is
// no fault of the lease.
func (l *load) etcdLease(c *clientv3.Client, key string, rng *rand.Rand) {
	ctx, cancel := context.WithTimeout(l.ctx, requestPatience)
	defer cancel()
	sent := l.rec.now()
	granted, err := c.Grant(ctx, 2+rng.Int64N(2))
	if err != nil {
		return
	}
	id, ttl := granted.ID, time.Duration(granted.TTL)*time.Second
	l.leases.mu.Lock()
	l.leases.seen[int64(id)] = &check.Lease{ID: int64(id), TTL: int64(ttl), Renewed: []int64{sent}}
	l.leases.mu.Unlock()
	key = fmt.Sprintf("%s/%016x", key, uint64(id))
	if _, err := c.Put(ctx, key, key, clientv3.WithLease(id)); err != nil {
		if errors.Is(err, rpctypes.ErrLeaseNotFound) {
			l.leaseGone(int64(id), "a put was told so")
		}
		return
	}
	switch rng.IntN(4) {
	case 0: // the library renews it for a while
		kept, end := context.WithTimeout(l.ctx, time.Duration(rng.Int64N(int64(3*ttl))))
		defer end()
		if renewals, err := c.KeepAlive(kept, id); err == nil {
			for range renewals {
			}
		}
	case 1:
		for range 1 + rng.IntN(5) {
			once, end := context.WithTimeout(l.ctx, ttl)
			_, _ = c.KeepAliveOnce(once, id) // what came of it was heard
			end()
			if !l.wait(ttl / 3) {
				return
			}
		}
	case 2:
		l.leases.change(int64(id), func(x *check.Lease) { x.Ended = l.rec.now() })
		_, _ = c.Revoke(ctx, id) // a failure leaves it to run out
	}
	for over := false; !over && l.wait(100*time.Millisecond); {
		over = l.leaseOver(c, id, key, rng.IntN(2) == 0)
	}
}

// leaseOver asks whether a lease is over, by its time to live or by its key.
func (l *load) leaseOver(c *clientv3.Client, id clientv3.LeaseID, key string, byKey bool) bool {
	ctx, cancel := context.WithTimeout(l.ctx, requestPatience)
	defer cancel()
	if byKey {
		r, err := c.Get(ctx, key)
		if err != nil || len(r.Kvs) > 0 {
			return false
		}
		l.leaseGone(int64(id), "its key was")
		return true
	}
	r, err := c.TimeToLive(ctx, id)
	if err != nil || r.TTL >= 0 {
		return false
	}
	l.leaseGone(int64(id), "it had no time to live")
	return true
}

// hearRenewals hears when renewals are sent, and what is answered: the library
// tells of neither.
func (l *load) hearRenewals(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	s, err := open(ctx, desc, conn, method, opts...)
	if err != nil {
		return nil, err
	}
	return &renewals{ClientStream: s, l: l}, nil
}

// renewals is a stream whose answers come in the order of its requests.
type renewals struct {
	grpc.ClientStream
	l    *load
	mu   sync.Mutex
	sent []int64
}

func (s *renewals) SendMsg(m any) error {
	if _, ok := m.(*pb.LeaseKeepAliveRequest); ok {
		s.mu.Lock()
		s.sent = append(s.sent, s.l.rec.now())
		s.mu.Unlock()
	}
	return s.ClientStream.SendMsg(m)
}

func (s *renewals) RecvMsg(m any) error {
	err := s.ClientStream.RecvMsg(m)
	r, ok := m.(*pb.LeaseKeepAliveResponse)
	if err != nil || !ok {
		return err
	}
	s.mu.Lock()
	sent := s.sent[0]
	s.sent = s.sent[1:]
	s.mu.Unlock()
	if r.TTL == 0 {
		s.l.leaseGone(r.ID, "a renewal was told so")
		return nil
	}
	s.l.leases.change(r.ID, func(x *check.Lease) { x.Renewed = append(x.Renewed, sent) })
	return nil
}
