package main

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
