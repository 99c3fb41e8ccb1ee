package main

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"time"
)

// waitMax is how long a write may wait in a bounded step.
const waitMax = time.Second

func report(o options, version string, results []result) string {
	flags := fmt.Sprintf("--rate %d --cpus %g --memory %d --step-limit %v --steps %s", o.rate, o.cpus, o.mebibytes, o.stepLimit, strings.Join(o.steps, ","))
	limits := fmt.Sprintf("the soft limit of a container with %d MiB", memoryBytes>>20)
	if o.mebibytes > 0 {
		limits = fmt.Sprintf("%d MiB, including their page cache", o.mebibytes)
	}
	if o.cpus > 0 {
		limits += fmt.Sprintf(", and after the joins %g CPUs each", o.cpus)
	}
	var b strings.Builder
	fmt.Fprintf(&b, `# A store of %g GB

    make bench NAME=large GB=%[1]g LARGE_KEYS=%d FLAGS='%s'

One node is loaded with values of %d bytes, in transactions and in key order. During every step, and for %v after it,
a client overwrites %d random keys per second; each write is timed from when it was due. Memory is the peak of any node,
without mapped files and the page cache. Nodes have %s. The backup is piped to
`+"`kvorum snapshot status`"+`.

- Machine: %d cores and %.0f GiB, for all nodes and the clients
- Date: %s
- Version: %s

| step | seconds | writes | failed | longest write, ms | peak memory, MiB | GB written, all nodes |
|---|--:|--:|--:|--:|--:|--:|
`, o.gigabytes, o.keys, flags, o.valueBytes(), settleFor, o.rate, limits,
		runtime.NumCPU(), float64(procField("/proc/meminfo", "MemTotal:"))/(1<<20), time.Now().UTC().Format(time.DateOnly), version)
	for _, r := range results {
		b.WriteString(r.row())
	}
	return b.String()
}

func (r result) row() string {
	return fmt.Sprintf("| %s | %.1f | %d | %d | %d | %d | %.2f |\n", r.name, r.took.Seconds(), r.writes, r.failed, r.longest.Milliseconds(), r.memory>>20, float64(r.written)/giga)
}

// missedGoals returns an error for each limit that a step has exceeded.
func missedGoals(results []result) (err error) {
	for _, r := range results {
		if r.bounded && r.longest > waitMax {
			err = errors.Join(err, fmt.Errorf("%s: a write waited for %v, more than %v", r.name, r.longest, waitMax))
		}
		if r.bounded && r.failed > 0 {
			err = errors.Join(err, fmt.Errorf("%s: %d writes failed, the first with: %w", r.name, r.failed, r.failure))
		}
		if r.memory > memoryBytes {
			err = errors.Join(err, fmt.Errorf("%s: a node used %d MiB, more than %d", r.name, r.memory>>20, memoryBytes>>20))
		}
	}
	return err
}
