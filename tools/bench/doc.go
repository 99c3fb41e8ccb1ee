// Command bench compares Kvorum with etcd and NATS JetStream in one run on one
// machine. Each system runs three servers as separate processes with durable
// writes, and gets the same load through its official Go client.
// The output is a table for each group of rows, with ratios, and the goals with
// how close they are.
//
//	go run . --rows 'put/*,get/64' --time 5s --repeat 3
//
// "go run . degraded" measures slow links, disks and processors; see tools/bench/results/degraded.md.
// "go run . growth" measures commands and requests at two sizes; see tools/bench/results/growth.md.
//
// The system stock is Kvorum driven by nats.go alone, without the Go client's batches.
// It runs all processes and APIs of docker-compose.yml.
//
// The system kvorum-zones has one fan-out in the zone of each node, whereas the two
// fan-outs of kvorum are in a zone of their own. It runs only the latency rows.
//
// The system gateway is Kvorum behind three gateways for etcd's API, driven by
// the same code as etcd; in gateway-inside, they are in the processes of the nodes.
//
// The system nats-kv is Kvorum with --nats-kv, driven by the same KeyValue client as
// JetStream. Its compare-and-put is Update, and its get is linearizable.
//
// With --baseline DIR, each of Kvorum's systems also runs with the programs in DIR, under
// the name SYSTEM-baseline. --baseline previous builds the newest release for that. The
// clients are those of this source tree in both.
//
// The command is a module of its own because of its dependencies: etcd's server
// (go.etcd.io/etcd/server/v3) and nats-server, which it builds and starts
// unchanged, their clients, github.com/HdrHistogram/hdrhistogram-go for
// latencies, and gonum.org/v1/plot for charts.
//
// # The summary
//
// docs/benchmarks/README.md has one generated section for each of the benchmarks connections, memory,
// light, tail, zones, failover and restart. --section NAME measures the rows of a section, and --summary PAGE
// then replaces its chart and table. To write a section again without measuring:
//
//	go run . --from ../../bin/bench/tail.json --section tail --summary ../../docs/benchmarks/README.md
//
// # Packages
//
// This package has the rows, the order in which they run, and the report. The
// packages below internal are:
//
//   - drivers starts each system and sends it requests through its client.
//   - procs runs server processes and reads their use of CPU, memory and disk.
//   - relay delays or drops the traffic between servers.
//   - stats records latencies and errors, and computes medians.
//   - chart and page write SVG files and Markdown pages.
//   - pattern matches the names of rows.
//   - degraded and growth are the commands of those names.
//
// # Profiles and traces
//
// With --profiles DIR, each row that --profile-rows selects runs once more, and
// a CPU profile of each Kvorum process is saved. With --traces DIR, the nodes
// record execution traces during the latency rows. Go's tools read both:
//
//	go tool pprof -top DIR/kvorum/put-64.leader.pprof
//	go tool pprof -top DIR/kvorum/put-64.*.pprof    # all processes together
//	go tool trace DIR/kvorum/latency-put-2ms-all-300.leader.trace
//
// # How it measures
//
// One system is measured at a time, as often as --repeat says, and each repeat has new
// clusters and begins with another system. Rows with a new cluster come last. With several
// --rounds, the clusters of all systems keep running, and take turns with each row that often.
// A turn begins when the previous cluster has finished its background work. Figures are
// medians over all runs, with low-high beside them. A ratio is the median of the ratios
// within each round, with its 95% confidence interval; up to eight runs, that is their
// range. Every measurement starts with a warm-up of a
// fifth of its time, which does not count. An operation counts if it ends
// within the time.
//
// Rows that share a cluster find it aged: every key was overwritten --aging times, as many
// keys were created and deleted, and the history was compacted. Buckets are only filled.
//
// CPU/10k is the user and system time, in seconds, that all servers of a system
// use for 10,000 operations, including the fan-outs. On a small machine that
// also runs the load, it determines throughput, and is the steadier figure.
// Driver CPU/10k is the same for this program, most of it in the client
// library. Switches/op is how often the servers' threads went to sleep or made place
// for others: what a request costs by waking those on its way. Syncs/op counts the syncs
// of all nodes' Raft logs, so it is 3 for puts that share none. JetStream does not report them.
//
// The clients share an eighth as many connections, which are spread over the
// servers in turn. A single client is connected to the leader. The size of
// values, the keys and the number of connections are the same for all systems.
// A clientv3 that knows all servers connects to all of them, which costs etcd a
// third more CPU: each gets one server, except the leader's clients in the failover rows. Kvorum's
// client sends concurrent requests of a connection in one message; the rows of
// plain NATS have one message for each.
//
// # Rows
//
//   - put, get, get-serializable, range-100, txn-4, compare-and-put, each
//     /CLIENTS: closed loops over random keys. Reads fail unless they find what
//     is there, and ranges unless they have 100 keys. txn-4 is two puts and two
//     gets. compare-and-put compares the revision of the client's own key,
//     after a check that a wrong revision is refused. JetStream's get may be
//     stale, so it is compared with the serializable ones.
//   - counter-add, counter-put, each /CLIENTS: closed loops that add 1 to one key, or put a number there, with a connection for
//     each client. JetStream adds in a stream of counters, and etcd's client repeats a compare-and-set until it succeeds.
//   - list-3000/CLIENTS: a closed loop that lists the last 3,000 keys without their values.
//   - listing/values: a new cluster gets 3,000 keys with values of 4 kB, and one client at the leader lists them
//     in a loop. etcd's client asks as Kubernetes does when it fills its cache, and the system stock reads
//     the pages of kv.list in JSON. listing/keys is the same without the values.
//   - connections-put, -get, -get-serializable, each /CALLERS/CONNECTIONS: the same loops
//     with the numbers of connections that --connections gives. limit-connections
//     is request/reply on bare NATS with the same connections, spread over three
//     servers, and with the responder at one of them.
//   - sustained-put/64, sustained-get/64: the same for ten times --time, so that
//     merges are included. sustained-put-4k/64 has a new cluster, values of 4 KiB
//     and a tenth of the keys.
//   - light: a new cluster is idle, and then has the random arrivals of the latency rows, without a relay.
//   - memory: a new cluster is idle for --quiet, and then gets --keys keys. memory/put and
//     memory/get follow, with 64 callers on as many connections. The peak is the kernel's
//     figure for the resident memory of a node since its start.
//   - uploads-memory/N: N clients put 1 MB in a loop, for four times --time, on servers with the
//     soft memory limit of a container of 128 MiB. The row reports the peak, and sets no hard limit.
//     uploads-fairness/N: 24 or 600 clients, spread over the nodes, put 100 kB, with a deadline of 5 s.
//   - lease-grant/64; lease-keepalive/64, -leader/64, -follower/64: connections
//     to all nodes, the leader, a follower. An operation is one renewed lease.
//     Each client renews 100 leases at a time in the best way that its protocol
//     offers. For Kvorum that is one request. For etcd it is 100 messages into
//     one stream before the first answer is read, as clientv3 does internally,
//     which is much cheaper than KeepAliveOnce with its stream for each call.
//   - users-put, users-get, each /CLIENTS: put and get by a user who may read and
//     write these keys alone, and below /off the same with authentication disabled.
//     Each is measured twice in turns. Clients log in with a password before the
//     measurement; etcd has its simple tokens.
//   - watch-max/N, watch-latency/N: N watchers of one key, 100 on a connection.
//     An operation is one delivery. max has closed-loop writers, 64 for up to
//     100 watchers, otherwise 8. latency has one put at a time, 100 a second,
//     or one a second for 1000 watchers and more, and measures from the call of
//     the put to the delivery. Every delivery is counted: a late one came after
//     the last put was acknowledged, a lost one not at all, a repeated one
//     twice.
//   - put-rate, get-rate, watch-rate, each /RATE: the same as the latency rows with clients at all servers, but without the relay.
//   - watch-create/N: the time until N watchers are in place, created one after
//     the other on each connection, and on 100 connections at a time. Then one
//     put must reach all of them.
//   - latency-put, -get, -watch, each /ROUND-TRIP/PLACE/RATE: an open loop with Poisson
//     arrivals on six connections, to all servers or to the leader. A request is timed
//     from when it was due, and counts if that was in the measured time. watch ends when
//     the event of a put reaches the watcher of its key, on any of the connections. The
//     rate lone has one request at a time, and /sustained runs for ten times --time.
//     A TCP relay in this program delays all traffic between zones by half the
//     round trip, and forwards traffic within a zone at once. Each node is in a zone
//     of its own. Clients have no delay. Each round trip has a new cluster.
//   - scale-direct/N, scale-distinct/N, scale-shared/N: N watches of Kvorum's Go
//     client in a new cluster. In direct and distinct, each has its own key, 100 on
//     a connection. In shared, every connection watches the same 1,000 keys.
//     distinct and shared connect through four stock leaf servers. The row creates
//     the watches, puts every key and waits for all deliveries ("reach all"), kills
//     the leader beside 100 puts a second, and puts every key again. After the
//     kill, a watch is current when it has delivered the writes of its key and has
//     passed the last revision before the kill. Requests are all messages of the
//     watches' connections until then, and for --time after that. Memory
//     per watch is the growth of anonymous memory, connections and garbage included.
//   - stores/N: puts to N stores behind one stock nats-server, by 16 clients for
//     each. CPU is that of all stores and the hub.
//   - failover-graceful, -kill, -hang: the leader is stopped under 16 writers
//     whose calls wait for up to 10 s. The result is what they see: the longest
//     gap between acknowledged writes, for all writers and for the worst
//     client, errors, and the longest call. Probes show when the cluster accepts
//     writes again: a new put is sent every 5 ms, without waiting for earlier ones.
//     The writers that were connected to the leader are also counted apart from the others.
//   - failover-isolate: the same when the relay drops all traffic between the leader
//     and the other servers. The leader keeps running, and its clients still reach it.
//   - failover-rolling: the same, without probes, while one server after the other is stopped and started again.
//   - failover-replace: the same, without probes, for the time in which all three members are
//     replaced while they run, one after the other, the leader first. A new one
//     joins at a new address, copies the data and gets a vote; then an old one
//     is removed. For etcd these are the steps of its documentation, and its
//     clients look for the members every five seconds, which they do only if
//     asked to.
//   - hold-lease, hold-range: a lease with --hold-keys keys ends, a range of so many is
//     deleted. The result is the longest time in which none of 16 writers succeeds.
//     With --hold-watch, each server has a watcher of the writers' keys, with prev_kv,
//     and .../watch is the longest time in which one of them gets no event.
//   - aged-versions/..., aged-deleted/...: one client of etcd's API in a new
//     cluster that was aged and compacted. list and descending read 100 keys with
//     10,000 versions each. page reads 100 of 10,000 keys with 30 versions each,
//     and recent does so at the previous revision. The deleted rows list, count,
//     or lock and unlock behind 200,000 deleted keys. These sizes scale with --keys.
//     Each row runs for three times --time.
//   - keys-N: a new cluster with N keys: the time to write them with 256
//     clients, in transactions of 100 if the system has transactions, memory
//     after a quiet time, disk, and a cold restart: all servers are killed and
//     started, until every node answers.
//   - backup/...: the commands of each system for all keys. save, verify and
//     restore are kvorum snapshot save and status and kvorum-node restore, beside
//     etcdctl snapshot save, from a follower, and etcdutl snapshot status and
//     restore. to-etcd is kvorum export etcd; to-kvorum is kvorum import etcd with
//     the file that etcd's save has written. Memory is the most that the command
//     had at any time, without mapped files, and disk is what it has written.
//     Restoring makes the data of one node. The save is then repeated beside 200
//     puts a second, whose times are to be held against those of backup/puts,
//     where nothing else goes on. A put is timed from when it was due.
//   - backup/delete: nine of ten keys are deleted, then compact --physical and
//     defrag follow, each beside the same puts. Disk is a node's whole data
//     directory, log included.
//   - curve-clients, -values, -history, -keys, -nodes, each /VALUE: gets and then
//     puts at several values of one parameter, which --curve-NAME sets, each in a
//     new cluster with --keys keys. There are 64 clients. In values there are 16, and as
//     many keys. In history there are 100 keys, each of which has that many revisions
//     before the measurement. keys ends with a cold restart. --charts draws all of
//     them.
//   - idle: CPU without any requests; idle-nodes: that of the storage nodes
//     without the fan-outs, which do run.
//   - limit-...: the machine itself: the disk's sync, and NATS without a store.
package main
