package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"os/exec"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

const (
	// smallContainer sets the soft memory limit that a node chooses in a container of 128 MiB.
	smallContainer = "GOMEMLIMIT=96MiB"
	// uploadFactor is how many times --time a row of uploads takes, so that calls can reach their deadline.
	uploadFactor = 4
)

// uploaded is the additional result of a row of uploads.
type uploaded struct {
	// Fairness is the rate of the slowest node's clients divided by that of the fastest node's.
	Fairness      float64 `json:"fairness"`
	PeakAnonymous int64   `json:"nodePeakAnonymousBytes"`
}

// uploadLoad is a closed loop of large puts. Each client has its own connection and key.
type uploadLoad struct {
	clients, valueBytes int
	timeout             time.Duration
	environment         string // of the servers, if not empty
}

func uploadRows() (rows []row) {
	add := func(name string, l uploadLoad) {
		rows = append(rows, row{name: fmt.Sprintf("uploads-%s/%d", name, l.clients), needs: drivers.Put, fresh: true, reusable: l.environment == "", run: l.run})
	}
	add("memory", uploadLoad{64, 1_000_000, time.Minute, smallContainer})
	add("memory", uploadLoad{640, 1_000_000, time.Minute, smallContainer})
	add("fairness", uploadLoad{24, 100_000, 5 * time.Second, ""})
	add("fairness", uploadLoad{600, 100_000, 5 * time.Second, ""})
	return rows
}

func (l uploadLoad) run(ctx context.Context, b *bench, s drivers.System) (result, error) {
	if l.environment != "" {
		if err := restartWith(ctx, s, l.environment); err != nil {
			return result{}, err
		}
	}
	session, err := s.Open(ctx, l.clients, drivers.Everywhere)
	if err != nil {
		return result{}, err
	}
	defer session.Close()
	var nodes []int
	for _, p := range s.Servers().Nodes().Procs {
		nodes = append(nodes, p.Pid())
	}
	value, longer := make([]byte, l.valueBytes), *b
	rand.Read(value)
	longer.time *= uploadFactor
	var mu sync.Mutex
	served, peaks := make([]float64, len(nodes)), procs.PeakMemory(ctx, 20*time.Millisecond, nodes...)
	// Failed calls are a result of this row, so they do not fail it.
	r, _ := longer.closedLoop(ctx, s.Servers(), l.clients, func(ctx context.Context, client, _ int) error {
		ctx, cancel := context.WithTimeout(ctx, l.timeout)
		defer cancel()
		if err := session.Do(ctx, drivers.Put, client, b.key(client), value); err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		served[client%len(served)]++
		return nil
	})
	r.Upload = &uploaded{over(slices.Min(served), slices.Max(served)), slices.Max(peaks())}
	return r, nil
}

// restartWith restarts the servers with one more environment variable.
func restartWith(ctx context.Context, s drivers.System, variable string) error {
	s.Servers().Kill()
	for _, p := range s.Servers().Procs {
		p.Launch = func(cmd *exec.Cmd) error {
			cmd.Env = append(cmd.Environ(), variable)
			return cmd.Start()
		}
	}
	if err := s.Servers().Start(); err != nil {
		return err
	}
	return s.Ready(ctx)
}

func uploadColumns() []column {
	upload := func(r result) *uploaded { return r.Upload }
	return []column{
		spread("ops/s", result.perSecond), taken("p99 ms", p99), spread("errors", errorsOf),
		spread("slowest : fastest node", of(upload, func(u *uploaded) float64 { return u.Fairness })),
		spread("MiB anonymous at the peak, node", of(upload, func(u *uploaded) float64 { return float64(u.PeakAnonymous) / mebi })),
		taken("syncs/op", syncsPerOp), median("bytes written/op", writtenPerOp), median("CPU/10k s", result.cpuPer10k),
		times("ops/s : etcd", result.perSecond),
	}
}
