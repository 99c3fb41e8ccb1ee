//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/kvorum/kvorum/tools/torture/internal/leak"
)

const (
	sampleInterval = 500 * time.Millisecond
	// The limits of a container, scaled like the data: Go collects garbage harder near the first
	// one, and at the second one the kernel would kill the process.
	goMemoryLimitMiB = 128
	memoryLimitMiB   = 192
	// A merge builds each table in memory, so a table that grows with a key's history shows that
	// fault at any load. With the scaled sizes, no file is much larger than a memtable, 8 MiB.
	tableLimitMiB = 24
)

// Resources, as indexes of resources and of monitored.samples.
const (
	resourceMemory = iota
	resourceDescriptors
	resourceDisk
	resourceGoroutines
	resourceHeap
)

// resources have the slack by which a baseline may rise, because clients and roles move.
var resources = [...]struct {
	name  string
	slack float64
}{
	resourceMemory:      {"anonymous memory, MiB", 24},
	resourceHeap:        {"heap, MiB", 12},
	resourceDescriptors: {"file descriptors", 40},
	resourceDisk:        {"disk, MiB", 100},
	resourceGoroutines:  {"goroutines", 30},
}

// monitored is a process with the samples of its resources.
type monitored struct {
	*child
	metrics string // URL, if it serves metrics
	dataDir string // if it has one
	samples [len(resources)][]float64
}

// sample measures every resource once. It returns an error while the process is down.
func (s *soak) sample(ctx context.Context, m *monitored) error {
	proc := fmt.Sprint("/proc/", m.Pid())
	status, err := os.ReadFile(proc + "/status")
	if err != nil {
		return err
	}
	kib, err := numberAfter(status, "RssAnon:")
	if err != nil {
		return err
	}
	m.record(resourceMemory, kib/1024)
	if kib/1024 > memoryLimitMiB && !s.race {
		s.fail("%s uses %.0f MiB of anonymous memory, the limit is %d", m.name, kib/1024, memoryLimitMiB)
	}
	descriptors, err := os.ReadDir(proc + "/fd")
	if err != nil {
		return err
	}
	m.record(resourceDescriptors, float64(len(descriptors)))
	if m.dataDir != "" {
		total, table := diskUsage(m.dataDir)
		m.record(resourceDisk, float64(total>>20))
		if table>>20 > tableLimitMiB {
			s.fail("%s has built a table of %d MiB, the limit is %d", m.name, table>>20, tableLimitMiB)
		}
	}
	if m.metrics == "" {
		return nil
	}
	metrics, err := scrape(ctx, m.metrics)
	if err != nil {
		return err
	}
	goroutines, err := numberAfter(metrics, "go_goroutines ")
	if err != nil {
		return err
	}
	m.record(resourceGoroutines, goroutines)
	heap, err := numberAfter(metrics, "go_memstats_heap_alloc_bytes ")
	if err != nil {
		return err
	}
	m.record(resourceHeap, heap/(1<<20))
	return nil
}

func (m *monitored) record(resource int, v float64) {
	m.samples[resource] = append(m.samples[resource], v)
}

// steadyTime is the length of a run from which each quarter spans several cycles of retention
// and merges. Shorter runs get three times the slack.
const steadyTime = 10 * time.Minute

func (m *monitored) checkGrowth(runTime time.Duration) error {
	var errs []error
	for i, r := range resources {
		if runTime < steadyTime {
			r.slack *= 3
		}
		if t, ok := leak.Of(m.samples[i]); ok && t.Grows(r.slack) {
			errs = append(errs, fmt.Errorf("%s keeps growing (%s): %.0f", m.name, r.name, t.Baselines))
		}
	}
	return errors.Join(errs...)
}

func (m *monitored) print(w io.Writer) {
	for i, r := range resources {
		if t, ok := leak.Of(m.samples[i]); ok {
			fmt.Fprintf(w, "%s\t%s\t%.0f\t%.0f\n", m.name, r.name, t.Baselines, t.Peak)
		}
	}
}

// diskUsage returns the bytes of a directory and of its largest table.
func diskUsage(dir string) (total, table int64) {
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error { // the callback returns no error
		if err == nil { // otherwise the file has been removed meanwhile
			bytes := info.Sys().(*syscall.Stat_t).Blocks * 512
			total += bytes
			if filepath.Ext(info.Name()) == ".sst" {
				table = max(table, bytes)
			}
		}
		return nil
	})
	return total, table
}

// scraper uses no proxy, whatever the environment says.
var scraper = &http.Client{Transport: &http.Transport{DisableCompression: true}}

func scrape(ctx context.Context, url string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	resp, err := scraper.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	return io.ReadAll(resp.Body)
}

// numberAfter reads the number on the line that starts with label.
func numberAfter(text []byte, label string) (v float64, err error) {
	_, rest, _ := strings.Cut(string(text), "\n"+label)
	if _, err = fmt.Sscan(rest, &v); err != nil {
		return 0, fmt.Errorf("reading %s: %w", label, err)
	}
	return v, nil
}
