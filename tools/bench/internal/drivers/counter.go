package drivers

import (
	"context"
	"strconv"

	"github.com/nats-io/nats.go"
	jet "github.com/nats-io/nats.go/jetstream"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// counterStream is the name of JetStream's stream of counters, and the first token of its subjects.
const counterStream = "counters"

// CounterCreator is a session whose system must be prepared for the kind Add.
type CounterCreator interface {
	CreateCounters(ctx context.Context) error
}

// CreateCounters creates a stream of counters, because a bucket cannot have any.
func (s *JetSession) CreateCounters(ctx context.Context) error {
	_, err := s.streams[0].CreateOrUpdateStream(ctx, jet.StreamConfig{
		Name: counterStream, Subjects: []string{counterStream + ".>"}, Replicas: 3, MaxMsgsPerSubject: 1, AllowMsgCounter: true,
	})
	return err
}

func (s *JetSession) add(ctx context.Context, n int, key string) error {
	m := &nats.Msg{Subject: counterStream + "." + jetKey(key), Header: nats.Header{"Nats-Incr": {"+1"}}}
	_, err := s.streams[n%len(s.streams)].PublishMsg(ctx, m)
	return err
}

// addWithCompare is etcd's compare-and-set loop. A transaction that fails returns the key, so each further round takes one request.
func addWithCompare(ctx context.Context, c *clientv3.Client, key string) error {
	read, err := c.Get(ctx, key)
	if err != nil {
		return err
	}
	for kvs := read.Kvs; ; {
		var value, revision int64
		if len(kvs) > 0 {
			revision = kvs[0].ModRevision
			if value, err = strconv.ParseInt(string(kvs[0].Value), 10, 64); err != nil {
				return err
			}
		}
		res, err := c.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", revision)).
			Then(clientv3.OpPut(key, strconv.FormatInt(value+1, 10))).Else(clientv3.OpGet(key)).Commit()
		if err != nil || res.Succeeded {
			return err
		}
		kvs = res.Responses[0].GetResponseRange().Kvs
	}
}
