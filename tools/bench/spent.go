package main

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/flow/wait"
)

// spent is what a command needed, besides its time.
type spent struct {
	CPUSeconds float64 `json:"cpuSeconds"`
	// Anonymous is the most memory that it had, without mapped files.
	Anonymous int64 `json:"anonymousBytes"`
	// Disk is what it has written, or what a node takes after it; DiskBefore is what
	// the node took before it, where that matters.
	Disk       int64 `json:"diskBytes"`
	DiskBefore int64 `json:"diskBytesBefore,omitempty"`
}

// memoryEvery is how often a command's memory is looked at.
const memoryEvery = 5 * time.Millisecond

// spend runs a command and measures it, together with what the servers do meanwhile.
func spend(ctx context.Context, servers *group, argv []string) (r result, err error) {
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	m := measureFrom(servers)
	if err := cmd.Start(); err != nil {
		return r, err
	}
	peak := peakMemory(ctx, memoryEvery, cmd.Process.Pid)
	if err = cmd.Wait(); err != nil {
		err = fmt.Errorf("%s: %w: %s", strings.Join(argv, " "), err, out.String())
	}
	r = m.result()
	r.Command = &spent{CPUSeconds: (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds(), Anonymous: peak()[0]}
	return r, err
}

// peakMemory samples the anonymous memory of each process until the result is asked for.
func peakMemory(ctx context.Context, every time.Duration, pids ...int) func() []int64 {
	ctx, cancel := context.WithCancel(ctx)
	peaks := make([]int64, len(pids))
	var sampling sync.WaitGroup
	sampling.Go(func() {
		for range wait.Every(ctx, every) {
			for i, pid := range pids {
				peaks[i] = max(peaks[i], field(fmt.Sprintf("/proc/%d/status", pid), "RssAnon:", 1024))
			}
		}
	})
	return func() []int64 { cancel(); sampling.Wait(); return peaks }
}

// spentColumns show what commands needed, and how long puts took beside them.
func spentColumns() []column {
	spentOf := func(get func(*spent) float64) func(result) float64 {
		return of(func(r result) *spent { return r.Command }, get)
	}
	took := func(r result) float64 {
		if r.Command == nil {
			return 0 // puts without a command
		}
		return seconds(r)
	}
	cpu := spentOf(func(s *spent) float64 { return s.CPUSeconds })
	servers := func(r result) float64 { return r.CPUSeconds }
	memory := spentOf(func(s *spent) float64 { return float64(s.Anonymous) / mega })
	before := spentOf(func(s *spent) float64 { return float64(s.DiskBefore) / mega })
	disk := spentOf(func(s *spent) float64 { return float64(s.Disk) / mega })
	return []column{
		taken("seconds", took), taken("CPU s", cpu), taken("servers' CPU s", servers), taken("MB anonymous", memory),
		taken("MB disk before", before), taken("MB disk", disk),
		taken("put p99 ms", p99), taken("longest put ms", func(r result) float64 { return r.Max }), median("errors", errorsOf),
		times("seconds : etcd", took), times("CPU : etcd", func(r result) float64 { return cpu(r) + servers(r) }), times("MB anonymous : etcd", memory),
		times("MB disk : etcd", disk), times("put p99 : etcd", p99),
	}
}
