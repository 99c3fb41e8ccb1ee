package purge

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

// The key has the form of a contender, so that elections return its value too.
const (
	secret   = "s3cret"
	election = "/app/job"
	key      = election + "/0000000000000007"
)

// reader asks one node and one gateway for the secret.
type reader struct {
	t    *testing.T
	ctx  context.Context
	nc   *nats.Conn
	etcd *clientv3.Client
	// written is the revision whose second change has put the secret. The next revision replaces it.
	written int64
	later   clientv3.WatchChan // of the key /later
}

// probe asks one operation for the secret in every way, and returns all replies and errors as text.
type probe func(*reader) string

// surface lists the operations of an API. Each must have a probe, or be named in valueless.
type surface struct {
	operations []string
	probes     map[string]probe
	// valueless are the operations whose replies have no values of keys, separated by spaces.
	valueless string
}

func allProbes(t *testing.T) map[string]probe {
	all := map[string]probe{}
	for name, s := range map[string]surface{"native": native(), "etcd": etcd(), "KeyValue": keyValue(t)} {
		for _, op := range s.operations {
			if p := s.probes[op]; p != nil {
				all[name+" "+op] = p
			} else if !slices.Contains(strings.Fields(s.valueless), op) {
				t.Errorf("the %s operation %s needs a probe, unless it cannot return a value", name, op)
			}
		}
		for op := range s.probes {
			if !slices.Contains(s.operations, op) {
				t.Errorf("there is no %s operation %s", name, op)
			}
		}
	}
	return all
}

var options = harness.Options{Fanouts: 1, Gateways: 1, NatsKV: true, OwnUsers: true}

// plantSecret writes the secret and replaces it. Each probe must find it, which also fills the caches.
func plantSecret(t *testing.T, c *harness.Cluster) (*reader, map[string]probe) {
	probes := allProbes(t)
	gateway := must.In(t).Get(clientv3.New(clientv3.Config{Endpoints: c.Etcd, Logger: zap.NewNop()}))
	t.Cleanup(func() { gateway.Close() })
	r := &reader{t: t, ctx: waittest.Context(t), nc: connect.NATS(t, c.URLs[0]), etcd: gateway}

	// These keep the fan-out and the gateway following the store.
	must.In(t).Get(r.nc.SubscribeSync("kvwatch.>"))
	r.later = gateway.Watch(r.ctx, "/later", clientv3.WithCreatedNotify())
	<-r.later
	r.change(api.SubjectBucketSet, `{"name":"app","settings":{"history":"5"}}`)
	r.change(api.SubjectLeaseGrant, `{"id":"0000000000000007","ttl":"1h"}`)
	r.change(api.SubjectTxn, `{"then":[{"put":{"key":"/app/a","value":"a"}},{"put":{"key":"$KEY","value":"`+secret+`","lease":"0000000000000007"}}]}`)
	c.Until("the secret's revision", func(ctx context.Context) bool {
		got, err := gateway.Get(ctx, key)
		if err == nil {
			r.written = got.Kvs[0].ModRevision
		}
		return err == nil
	})
	for name, p := range probes {
		c.Until(name+" to return the secret", func(context.Context) bool { return strings.Contains(p(r), secret) })
	}

	// A repeat of this write returns the remembered reply.
	replace := func(r *reader) string {
		return r.change(api.SubjectTxn, `{"then":[{"put":{"key":"$KEY","value":"public","lease":"0000000000000007","prev":true}}]}`)
	}
	if reply := replace(r); !strings.Contains(reply, secret) {
		t.Fatalf("the write has no previous value: %s", reply)
	}
	probes["a repeated write"] = replace
	probes["an etcd watch of the replacement"] = func(r *reader) string { return r.watchFrom(r.written + 1) }
	for _, p := range probes {
		p(r)
	}
	return r, probes
}

func TestNoOperationReturnsAPurgedValue(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, options)
	c.AwaitVersion(len(c.Nodes), roster.Version)
	r, probes := plantSecret(t, c)
	r.change(api.SubjectRetentionPurge, `{"key":"$KEY"}`)
	r.change(api.SubjectCompact, `{"revision":"$NEXT"}`)
	r.change(api.SubjectPut+"later", "")
	<-r.later
	c.Until("the fan-out to learn of the compaction", func(context.Context) bool {
		return strings.Contains(r.ask(api.SubjectSync, ""), fmt.Sprintf(`"compacted":"%d"`, r.written+1))
	})
	for i := range c.Nodes {
		c.AwaitStatus("the compaction", c.ClientOf(i), i, func(s *kvpb.StatusResponse) bool { return s.GetCompacted() > r.written })
	}
	r.findsNoSecret(c, probes)
}

func (r *reader) findsNoSecret(c *harness.Cluster, probes map[string]probe) {
	for _, url := range c.URLs {
		r.nc = connect.NATS(r.t, url)
		for name, p := range probes {
			if replies := p(r); strings.Contains(replies, secret) {
				r.t.Errorf("%s at %s returns the purged value: %.1000q", name, url, replies)
			}
		}
	}
}
