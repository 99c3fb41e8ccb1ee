//go:build linux

package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// etcdCaller is etcd's Go client. Each request goes to one of its connections.
type etcdCaller struct {
	c       *cluster
	clients []*clientv3.Client
}

// newEtcdCaller gives the i-th client all gateways, which etcd's balancer takes in turns, one
// of them, or all with a connection of its own to each.
func (c *cluster) newEtcdCaller(i int) etcdCaller {
	e, all := etcdCaller{c: c}, c.endpoints()
	switch i % 3 {
	case 0:
		e.clients = append(e.clients, c.dialEtcd(all))
	case 1:
		e.clients = append(e.clients, c.dialEtcd(oneOf(all, i)))
	case 2:
		for i := range all {
			e.clients = append(e.clients, c.dialEtcd(oneOf(all, i)))
		}
	}
	return e
}

func (e etcdCaller) close() {
	for _, c := range e.clients {
		c.Close()
	}
}

// etcdRefusals are the errors that say that a request did nothing.
var etcdRefusals = map[api.Kind]error{
	api.KindCompacted: rpctypes.ErrCompacted, api.KindFutureRevision: rpctypes.ErrFutureRev,
	api.KindNoLeader: rpctypes.ErrNoLeader, api.KindOverloaded: rpctypes.ErrTooManyRequests, api.KindNoSpace: rpctypes.ErrNoSpace,
}

// call fails the run on an error that no fault explains.
func (e etcdCaller) call(ctx context.Context, req proto.Message, _ string) (answer, error) {
	resp, err := sendEtcd(ctx, e.clients[rand.IntN(len(e.clients))], req)
	if err == nil {
		return answer{Message: resp}, nil
	}
	for kind, refusal := range etcdRefusals {
		if errors.Is(err, refusal) {
			return answer{}, api.Errorf(kind, "%v", err)
		}
	}
	if !lost(err) {
		e.c.fail("etcd's API answered %v with: %v", req, err)
	}
	return answer{}, api.Errorf(api.KindTimeout, "%v", err)
}

// lost: the request may have taken effect, and something failed or took too long.
func lost(err error) bool {
	code := status.Code(err)
	if e := (rpctypes.EtcdError{}); errors.As(err, &e) {
		code = e.Code()
	}
	return code == codes.Unavailable || code == codes.DeadlineExceeded || strings.Contains(err.Error(), "the request took effect") ||
		errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
}

func sendEtcd(ctx context.Context, c *clientv3.Client, req proto.Message) (proto.Message, error) {
	switch r := req.(type) {
	case *kvpb.CompactRequest:
		var opts []clientv3.CompactOption
		if r.Physical {
			opts = append(opts, clientv3.WithCompactPhysical())
		}
		resp, err := c.Compact(ctx, r.Revision, opts...)
		if err != nil {
			return nil, err
		}
		return &kvpb.CompactResponse{Revision: resp.Header.Revision, Compacted: r.Revision}, nil
	case *kvpb.RangeRequest:
		if r.SortOrder == 0 && rand.IntN(4) == 0 {
			return streamRange(ctx, c, r)
		}
	}
	resp, err := c.Do(ctx, operation(req))
	if err != nil {
		return nil, err
	}
	return fromEtcd(resp), nil
}

// streamRange reads a range in chunks.
func streamRange(ctx context.Context, c *clientv3.Client, r *kvpb.RangeRequest) (proto.Message, error) {
	chunks, err := c.GetStream(ctx, string(r.Key), rangeOptions(r)...)
	if err != nil {
		return nil, err
	}
	all, err := clientv3.GetStreamToGetResponse(chunks)
	if err != nil {
		return nil, err
	}
	return fromEtcd(all.OpResponse()), nil
}
