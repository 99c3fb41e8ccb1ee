// Package resources reads how much memory and how many file descriptors a process may use.
//
// [LimitListener] keeps client connections from taking the file descriptors that a node's store needs.
//
// The store has an open file for each of Badger's tables, so no fixed number of descriptors is enough for it. A node also has
// several listeners, so no listener can count all connections. But a new file always gets the lowest free descriptor, so the
// number of a new connection's descriptor shows how many descriptors can still be free. Refusing connections with high numbers
// leaves the highest descriptors to the store.
package resources
