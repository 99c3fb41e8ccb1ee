//go:build linux

// Command torture injects faults into a cluster of real processes and judges
// what its clients saw. It starts three storage nodes, two fan-outs and two
// gateways for etcd's clients, beside those in the nodes. It lets clients of every kind work
// on them, injects one fault after the other, and compares the recorded
// histories with what is promised (internal/testkit/check).
//
//	go run ./tools/torture --time 30m
//	go run ./tools/torture --time 60s --faults kill-leader,pause-leader --seed 7
//
// As root, it runs in its own process, mount and network namespaces
// (isolate.go). Each member has its own network namespace (internal/testkit/network), and the
// data directories are on file systems that can lose power (powerfs). There is
// one place more than there are nodes, for new ones to join (places.go). This
// allows it to partition the network, cut the power and fail disks. However it
// ends, the kernel removes everything that it created except its folder.
// Without root, the members share the loopback interface, and faults that need
// more are skipped, with a message.
//
// A run is a sequence of phases. In each phase, clients work (load.go,
// leases.go, locks.go, watches.go, etcd*.go, keyvalue.go, features.go, stock*.go) while random kinds of faults
// come and go (faults.go). At the end of a phase, everything is healed, and every node must
// answer, catch up and have the same digest. The history is read from the first
// revision of the phase on, and judged together with what was recorded
// (judge.go). Then the continuous backup is restored, and compared with the
// cluster (backup.go). A large delete and a compaction end the phase (largedelete.go).
// After a failure, the data directories, logs and the history of
// the phase are kept, and their location is printed.
//
// A slow cluster must keep serving during the fault (faultsslow.go, service.go), and a healthy one
// must answer every request (replies.go).
//
// With --hub, the clients connect to a cluster of stock NATS servers (hub.go).
//
// With --soak, there are no phases: the programs are built with scaled-down
// thresholds, and long-lived clients check each answer at once (soak.go).
//
// The seed determines which fault hits which member, and when, but not how the
// processes react. Repeating a seed makes a failure likely, not certain.
package main
