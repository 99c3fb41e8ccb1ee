package raftnode

import (
	"context"

	"github.com/kvorum/kvorum/internal/core/member"
)

// Time returns the time that this node would write into an entry, as Unix time in
// nanoseconds. ok is false if ctx ends first.
func (n *Node) Time(ctx context.Context) (time int64, ok bool) {
	result := make(chan int64, 1)
	n.Do(func(m *member.Member) { result <- m.Replica.Time() })
	select {
	case time = <-result:
		return time, true
	case <-ctx.Done():
		return 0, false
	}
}
