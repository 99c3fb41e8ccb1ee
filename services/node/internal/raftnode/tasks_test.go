package raftnode

import (
	"log/slog"
	"testing"
)

func TestTracker(t *testing.T) {
	var tr TaskTracker
	log, done := slog.New(slog.DiscardHandler), uint64(0)
	endFirst := tr.Begin(log, Task{Kind: TaskDefragment, Bytes: func() (uint64, uint64) { return 1, 0 }})
	endSecond := tr.Begin(log, Task{Kind: taskSendSnapshot, Peer: "b", Bytes: func() (uint64, uint64) { return done, 10 }})
	if list := tr.Status(); len(list) != 2 || list[0].Kind != TaskDefragment || list[0].TotalBytes != 0 || list[1].TotalBytes != 10 {
		t.Errorf("both tasks: %v", list)
	}
	endFirst()
	done = 12 // more than estimated
	if list := tr.Status(); len(list) != 1 || list[0].Peer != "b" || list[0].DoneBytes != 12 || list[0].TotalBytes != 12 {
		t.Errorf("the second task: %v", list)
	}
	endSecond()
	if list := tr.Status(); list != nil {
		t.Errorf("no task: %v", list)
	}
}
