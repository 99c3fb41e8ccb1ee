package main

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

// spent holds the resources that a command, such as a backup, has used.
type spent struct {
	CPUSeconds float64 `json:"cpuSeconds"`
	// Anonymous is the command's peak memory, without mapped files.
	Anonymous int64 `json:"anonymousBytes"`
	// Disk is the size of the command's output. For a command that reclaims space, Disk and DiskBefore are the size of
	// one node's data after and before it.
	Disk       int64 `json:"diskBytes"`
	DiskBefore int64 `json:"diskBytesBefore,omitempty"`
}

// memoryEvery is the interval at which a command's memory is sampled.
const memoryEvery = 5 * time.Millisecond

// spend runs a command, and measures the resources that it and the servers use until it ends.
func spend(ctx context.Context, servers *procs.Group, argv []string) (r result, err error) {
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	m := measureFrom(servers)
	if err := cmd.Start(); err != nil {
		return r, err
	}
	peak := procs.PeakMemory(ctx, memoryEvery, cmd.Process.Pid)
	if err = cmd.Wait(); err != nil {
		err = fmt.Errorf("%s: %w: %s", strings.Join(argv, " "), err, out.String())
	}
	r = m.result()
	r.Command = &spent{CPUSeconds: (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds(), Anonymous: peak()[0]}
	return r, err
}

// spentColumns returns the columns for the resources of a command, and for the latency of concurrent puts.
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
