package raftnode

import (
	"runtime"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// A write that has no CPU is no silent disk for as long as starvedMax; one that the kernel
// has wait is.
func TestLogWriteBlamesTheDisk(t *testing.T) {
	var pipe [2]int
	must.OK(t, syscall.Pipe(pipe[:]))
	defer syscall.Close(pipe[0])
	var stop atomic.Bool
	for _, c := range []struct {
		what    string
		work    func()
		end     func()
		excused bool
	}{
		{"a thread that computes", func() {
			for !stop.Load() {
			}
		}, func() { stop.Store(true) }, true},
		{"a thread that waits for a device", func() { _, _ = syscall.Read(pipe[0], make([]byte, 1)) }, func() { syscall.Close(pipe[1]) }, false},
	} {
		var now atomic.Int64
		now.Store(1)
		w := &logWrite{clock: now.Load}
		begun, ended := make(chan struct{}), make(chan struct{})
		go func() {
			runtime.LockOSThread()
			w.begin(now.Load())
			close(begun)
			c.work()
			w.end()
			close(ended)
		}()
		<-begun
		for end := time.Now().Add(10 * time.Second); waitsInKernel(w.thread.Load()) == c.excused && time.Now().Before(end); {
			runtime.Gosched()
		}
		now.Add(int64(time.Second))
		if age := now.Load() - w.Load(); (age == 0) != c.excused {
			t.Errorf("%s: after a second the disk is blamed for %v", c.what, time.Duration(age))
		}
		now.Add(int64(time.Minute))
		if age := now.Load() - w.Load(); age < int64(50*time.Second) {
			t.Errorf("%s: after a minute the disk is blamed for %v", c.what, time.Duration(age))
		}
		c.end()
		<-ended
		if w.Load() != 0 {
			t.Errorf("%s: it has ended and counts", c.what)
		}
	}
}
