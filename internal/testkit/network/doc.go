// Package network simulates the machines of a cluster, for the fault tests and the benchmark. Each
// host is a network namespace, and a bridge in the caller's namespace connects them. It needs Linux,
// root, ip and iptables, and the caller should have a network namespace of its own.
//
// Drop loses all packets between two hosts. Shape routes their packets through a relay in this
// process, which delays, loses and throttles them. The relay works below TCP, so slow start and
// retransmissions are real, and no connection can bypass it. It uses TUN devices, because many
// kernels of virtual machines lack netem.
package network
