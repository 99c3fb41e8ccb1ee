//go:build linux

package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/kvorum/kvorum/internal/testkit/check"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// addGateways adds those that are processes of their own, on the machine of the clients.
func (c *cluster) addGateways(nodes string) error {
	connect := []string{"--nats", nodes, "--secret-file", c.secret}
	if c.hub != nil {
		connect = []string{"--nats", c.hub.urls(1)}
	}
	for i := range gatewaysCount {
		listen, err := c.freeAddress()
		if err != nil {
			return err
		}
		args := slices.Concat(connect, []string{"--listen", listen, "--watch-progress-notify-interval", "100ms"})
		c.etcd, c.gateways = append(c.etcd, listen), append(c.gateways, c.process(fmt.Sprint("etcd-", i+1), "kvorum-etcd", nil, args))
	}
	return nil
}

// nodeEndpoints are the addresses of the gateways in the nodes. Behind a hub, clients do not use them.
func (c *cluster) nodeEndpoints() (all []string) {
	for _, n := range c.present() {
		if n.etcd != "" && c.hub == nil {
			all = append(all, n.etcd)
		}
	}
	return all
}

// endpoints are the addresses of all gateways.
func (c *cluster) endpoints() []string { return slices.Concat(c.etcd, c.nodeEndpoints()) }

func oneOf(endpoints []string, i int) []string { return endpoints[i%len(endpoints):][:1] }

// dialEtcd makes a client, which connects in the background.
func (c *cluster) dialEtcd(endpoints []string, opts ...grpc.DialOption) *clientv3.Client {
	etcd, err := clientv3.New(clientv3.Config{Endpoints: endpoints, Token: c.token, Logger: zap.NewNop(), DialOptions: opts})
	if err != nil {
		panic(err) // without a password, it only checks the configuration
	}
	return etcd
}

// readThroughGateways waits until every gateway has answered a read, and records the answers.
func (l *load) readThroughGateways(ctx context.Context) error {
	for _, endpoint := range l.c.endpoints() {
		err := l.c.until(ctx, "the gateway at "+endpoint, func() error {
			e := etcdCaller{l.c, []*clientv3.Client{l.c.dialEtcd([]string{endpoint})}}
			defer e.close()
			ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
			defer cancel()
			// Not the keys of the feature clients: etcd's API does not show their TTLs.
			op := check.Op{Client: gatewayReader, Request: &kvpb.RangeRequest{Key: []byte("/k/"), RangeEnd: []byte{0}}, Call: l.rec.now()}
			resp, err := e.call(ctx, op.Request, "")
			op.Response = resp.Message
			l.rec.op(op, err, unknownOutcome(err))
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
