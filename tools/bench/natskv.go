package main

import "context"

// natsKV is Kvorum with --nats-kv, driven by the same KeyValue client as JetStream. There is no
// watch fan-out: the nodes deliver to KeyValue watchers themselves.
type natsKV struct{ kvorum }

func (n *natsKV) name() string { return "nats-kv" }

func (n *natsKV) has(k kind) bool {
	return k == put || k == get || k == compareAndPut || k == watching
}

func (n *natsKV) start(ctx context.Context, dir string) error {
	if err := n.kvorum.start(ctx, dir); err != nil {
		return err
	}
	return createBucket(ctx, n.urls)
}

func (n *natsKV) open(ctx context.Context, connections int, to place) (session, error) {
	urls, err := to.of(ctx, n, n.urls)
	if err != nil {
		return nil, err
	}
	return openKeyValue(ctx, urls, connections)
}

// natsKVGoals compare with JetStream when it is as durable as Kvorum.
func natsKVGoals() []goal {
	rate := func(ours, theirs string) gauge {
		return between("nats-kv", ours, "js-always", theirs, result.perSecond)
	}
	dropped := gauge{system: "nats-kv", figure: func(r *report) (most float64, ok bool) {
		for _, res := range r.Results["watch-max/1000"]["nats-kv"] {
			most, ok = max(most, lost(res)), true
		}
		return most, ok
	}}
	return []goal{
		{"KeyValue API: put, 64 clients", "x JetStream synced", true, 1.5, rate("put/64", "put/64")},
		{"KeyValue API: update, 64 clients", "x JetStream synced", true, 1.5, rate("compare-and-put/64", "compare-and-put/64")},
		{"KeyValue API: linearizable get, 64 clients", "x JetStream's direct get", true, 1, rate("get/64", "get-serializable/64")},
		{"KeyValue API: 1,000 watchers, deliveries lost", "events", false, 0, dropped},
	}
}
