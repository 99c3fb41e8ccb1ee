// Package virtualtime tests the Go client's long timeouts with testing/synctest, against a NATS server
// that is connected by pipes in memory.
//
// nats.go pools timers for the whole process, and a timer must not cross the border of a synctest bubble.
// So these tests have a package of their own, and are not parallel. Routes need sockets, and a session
// reads the kernel's clock, so clusters and leases cannot be tested here.
package virtualtime
