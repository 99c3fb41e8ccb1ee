package raftnode

import (
	"runtime"
	"sync/atomic"
	"testing"

	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// What was about to be sent when a write came is not kept waiting by the disk.
func TestSendersComeBeforeTheDisk(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	var sent atomic.Bool
	looks := make(chan bool, 2) // the clock is read before the write and after it
	a := &appender{queue: wait.NewQueue[member.LogItem](), clock: func() int64 { looks <- sent.Load(); return 0 }}
	go a.run(t.Context())
	send := make(chan struct{}, 1)
	defer close(send)
	go func() {
		for range send {
			sent.Store(true)
		}
	}()
	const writes = 100
	first := 0
	for range writes {
		sent.Store(false)
		send <- struct{}{}
		a.put(member.LogItem{})
		if <-looks {
			first++
		}
		<-looks
	}
	if first < writes*4/5 { // the scheduler makes exceptions
		t.Errorf("in %d of %d writes the disk came first", writes-first, writes)
	}
}
