package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/kvorum/kvorum/tests/harness"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
)

// baselineSuffix is appended to the name of a system that runs the programs of --baseline.
const baselineSuffix = "-baseline"

// previousRelease is the value of --baseline that stands for the programs of the newest release.
const previousRelease = "previous"

// checkBaseline fails if dir, the value of --baseline, has no node. A row fails if it runs another program that is missing.
func checkBaseline(dir string) error {
	if dir == "" || dir == previousRelease {
		return nil
	}
	if _, err := os.Stat(filepath.Join(dir, "kvorum-node")); err != nil {
		return fmt.Errorf("--baseline: %w", err)
	}
	return nil
}

// linkBaseline creates a folder below dir that can replace --bin. It has links to the baseline's programs, and to the
// same etcd and nats-server that the other systems use. The console is also the same, because it gets no requests.
func (o options) linkBaseline(dir string) (bin string, err error) {
	if o.baseline == previousRelease {
		fmt.Fprintln(os.Stderr, "building the previous release")
		if o.baseline, err = harness.BuildPreviousRelease(); err != nil {
			return "", err
		}
	}
	bin = filepath.Join(dir, "baseline")
	if err := os.Mkdir(bin, 0o700); err != nil {
		return "", err
	}
	for program, source := range map[string]string{
		"kvorum": o.baseline, "kvorum-node": o.baseline, "kvorum-watch": o.baseline, "kvorum-etcd": o.baseline,
		"kvorum-console": o.bin, "etcd": o.bin, "nats-server": o.bin,
	} {
		target, err := filepath.Abs(filepath.Join(source, program))
		if err != nil {
			return "", err
		}
		if err := os.Symlink(target, filepath.Join(bin, program)); err != nil {
			return "", err
		}
	}
	return bin, nil
}

// withBaselines returns the names of systems, with the baseline of each of Kvorum's systems directly after it.
func withBaselines(systems []string) (names []string) {
	for _, name := range systems {
		names = append(names, name)
		if isOurs(name) {
			names = append(names, name+baselineSuffix)
		}
	}
	return names
}

// pairedGrid divides the results of each of Kvorum's systems by those of its baseline, etcd and JetStream in the same round.
// Without several rounds, only the baseline has run side by side with it.
func pairedGrid(r *report) [][]string {
	quantities := []panel{
		{head: "ops/s", of: result.perSecond}, {head: "CPU/op", of: result.cpuPer10k}, {head: "syncs/op", of: syncsPerOp}, {head: "bytes/op", of: writtenPerOp},
		{head: "p50", of: result.p50}, {head: "p99", of: p99}, {head: "longest gap", of: gapMillis}, {head: "peak memory", of: peakMiB},
	}
	head := []string{"row", "system", "divided by", "pairs"}
	for _, q := range quantities {
		head = append(head, q.head)
	}
	lines := [][]string{head}
	for _, row := range r.Rows {
		for _, system := range slices.DeleteFunc(slices.Clone(drivers.Names), func(name string) bool { return !isOurs(name) }) {
			others := []string{system + baselineSuffix}
			if r.Rounds > 1 {
				others = append(others, "etcd", "js-always")
			}
			for _, other := range others {
				ours, theirs := r.Results[row][system], r.Results[row][other]
				pairs := min(len(ours), len(theirs))
				if pairs == 0 {
					continue
				}
				line := []string{row, system, other, strconv.Itoa(pairs)}
				for _, q := range quantities {
					text := ""
					if f, ok := ratio(ours, theirs, q.of); ok {
						text = f.String()
					}
					line = append(line, text)
				}
				lines = append(lines, line)
			}
		}
	}
	if len(lines) == 1 {
		return nil
	}
	return lines
}

// isOurs reports whether a system is one of Kvorum's.
func isOurs(system string) bool {
	s, err := drivers.New(system, "")
	return err == nil && drivers.OursIn(s) != nil
}
