package watch

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/natsbus"
)

// followMembers gives the server a route to each member of the cluster that tells where its
// own server is, besides those that it was started with, until ctx ends. So it stays on the
// bus when the nodes that it was started with are replaced. It asks a node who the members
// are from time to time, and when a route was lost or came.
func followMembers(ctx context.Context, cfg Config, bus *natsbus.ClientBus) {
	nc, err := bus.Service()
	if err != nil {
		return // the replica cannot connect either, and says so
	}
	defer nc.Close()
	look := time.NewTicker(routesLook)
	defer look.Stop()
	var routes uint64 // the set when a node last answered
	var answered time.Time
	var members []string
	for {
		select {
		case <-ctx.Done():
			return
		case <-look.C:
		}
		set := bus.RouteSet()
		if set == routes && time.Since(answered) < membersEvery {
			continue
		}
		told, err := membersRoutes(ctx, nc)
		if err != nil {
			continue // there may be no route yet
		}
		routes, answered = set, time.Now()
		if len(told) == 0 || slices.Equal(told, members) {
			continue
		}
		if err := bus.SetRoutes(slices.Concat(cfg.Routes, told)); err != nil {
			cfg.Logger.Warn("cannot update the routes", "members", told, "error", err)
			continue
		}
		members = told
		cfg.Logger.Info("routes to the members of the cluster", "members", told, "routes", cfg.Routes)
	}
}

// membersRoutes are the members' addresses for routes, as any node tells them, in order.
func membersRoutes(ctx context.Context, nc *nats.Conn) (all []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	reply, err := nc.RequestMsgWithContext(ctx, &nats.Msg{Subject: api.SubjectStatus, Header: nats.Header{api.HeaderContentType: {api.ContentProtobuf}}})
	if err != nil {
		return nil, err
	}
	if e := api.ParseError(reply.Header, reply.Data); e != nil {
		return nil, e
	}
	var status kvpb.StatusResponse
	if err := proto.Unmarshal(reply.Data, &status); err != nil {
		return nil, fmt.Errorf("read a status: %w", err)
	}
	for _, m := range status.GetMembers() {
		if m.GetRouteAddress() != "" {
			all = append(all, m.GetRouteAddress())
		}
	}
	slices.Sort(all)
	return all, nil
}
