//go:build linux

package main

import (
	"slices"
	"strings"
	"time"
)

// soakKinds are the faults of a soak test. A restart would hide a leak, so the first node and
// the first fan-out are only paused and partitioned.
func soakKinds() []kind {
	all := slices.DeleteFunc(slices.Clone(kinds), func(k kind) bool {
		return k.needs != needsNetwork && !strings.HasPrefix(k.name, "pause-")
	})
	return append(all,
		kind{name: "kill-node", strike: func(f *fault) error { return f.kill(pick(f, f.c.present()[1:])) }},
		kind{name: "stop-node", strike: func(f *fault) error { return f.restart(pick(f, f.c.present()[1:])) }},
		kind{name: "lost-disk", strike: func(f *fault) error { return f.replaceDisk(pick(f, f.c.present()[1:])) }},
		kind{name: "kill-majority", strike: func(f *fault) error {
			nodes := f.c.present()
			nodes[1].Kill()
			return f.kill(nodes[2])
		}},
		kind{name: "kill-fanout", strike: func(f *fault) error {
			f.c.fanouts[1].Kill()
			f.hold(500*time.Millisecond, 4*time.Second)
			return nil
		}},
	)
}
