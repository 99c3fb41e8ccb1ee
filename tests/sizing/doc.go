// Package sizing measures what clients cost a node, for docs/operate/sizing.md:
//
//	go test -run '^$' -bench . -benchtime 20000x ./tests/sizing
//
// It starts three nodes and a fan-out as real processes and reads their metrics. Clients run on
// the same machine, so it tells what an operation costs and not how many there can be.
package sizing
