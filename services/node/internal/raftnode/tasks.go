package raftnode

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// This file tracks a node's long tasks, for its status and its log.

// The kinds of tasks, as in kvpb.Task.
const (
	taskSendSnapshot    = "send_snapshot"
	taskReceiveSnapshot = "receive_snapshot"
	TaskDefragment      = "defragment"
	TaskStalledRemoval  = "stalled_removal"
)

// taskLogEvery is how often a running task logs its progress.
const taskLogEvery = 10 * time.Second

// Task is a long-running piece of work.
type Task struct {
	Kind string
	Peer string // the other node of a transfer
	// Bytes returns the task's progress, and may be called by any goroutine. total is an estimate, or 0 if unknown.
	Bytes func() (done, total uint64)
}

func (t *Task) status() *kvpb.Task {
	done, total := t.Bytes()
	if total > 0 {
		total = max(total, done)
	}
	return &kvpb.Task{Kind: t.Kind, Peer: t.Peer, DoneBytes: done, TotalBytes: total}
}

// TaskTracker lists the running tasks. The zero value is ready for use.
type TaskTracker struct {
	mu    sync.Mutex
	tasks []*Task
}

// Begin lists a task, and logs its progress, until end is called.
func (tr *TaskTracker) Begin(log *slog.Logger, t Task) (end func()) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.tasks = append(tr.tasks, &t)
	log = log.With("task", t.Kind)
	if t.Peer != "" {
		log = log.With("peer", t.Peer)
	}
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		for wait.Sleep(ctx, taskLogEvery) {
			s := t.status()
			log.Info("a task is in progress", "doneBytes", s.DoneBytes, "totalBytes", s.TotalBytes)
		}
	}()
	return func() {
		cancel()
		tr.mu.Lock()
		defer tr.mu.Unlock()
		tr.tasks = slices.DeleteFunc(tr.tasks, func(other *Task) bool { return other == &t })
	}
}

// Status returns the running tasks, oldest first.
func (tr *TaskTracker) Status() (list []*kvpb.Task) {
	tr.mu.Lock()
	tasks := slices.Clone(tr.tasks)
	tr.mu.Unlock()
	for _, t := range tasks {
		list = append(list, t.status())
	}
	return list
}
