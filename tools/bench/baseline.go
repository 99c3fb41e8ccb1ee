package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
)

// baselineSuffix is appended to the name of a system that runs the programs of --baseline.
const baselineSuffix = "-baseline"

// baselinePrograms are the programs that the folder of --baseline must contain.
var baselinePrograms = []string{"kvorum", "kvorum-node", "kvorum-watch", "kvorum-etcd", "kvorum-console"}

// checkBaseline fails if dir, the value of --baseline, lacks a program.
func checkBaseline(dir string) error {
	if dir == "" {
		return nil
	}
	for _, program := range baselinePrograms {
		if _, err := os.Stat(filepath.Join(dir, program)); err != nil {
			return fmt.Errorf("--baseline: %w", err)
		}
	}
	return nil
}

// linkBaseline creates a folder below dir that can replace --bin. It has links to the baseline's programs,
// and to the same etcd and nats-server that the other systems use.
func (o options) linkBaseline(dir string) (bin string, err error) {
	bin = filepath.Join(dir, "baseline")
	if err := os.Mkdir(bin, 0o700); err != nil {
		return "", err
	}
	for _, program := range slices.Concat(baselinePrograms, []string{"etcd", "nats-server"}) {
		source := o.bin
		if slices.Contains(baselinePrograms, program) {
			source = o.baseline
		}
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
		s, err := drivers.New(name, "")
		if err == nil && drivers.OursIn(s) != nil {
			names = append(names, name+baselineSuffix)
		}
	}
	return names
}

// baselineGrid divides each result by that of the baseline in the same repeat.
func baselineGrid(r *report) [][]string {
	quantities := []panel{
		{head: "ops/s", of: result.perSecond}, {head: "CPU/op", of: result.cpuPer10k},
		{head: "p50", of: result.p50}, {head: "p99", of: p99}, {head: "longest gap", of: gapMillis}, {head: "peak memory", of: peakMiB},
	}
	head := []string{"row", "system"}
	for _, q := range quantities {
		head = append(head, q.head+" : baseline")
	}
	lines := [][]string{head}
	for _, row := range r.Rows {
		for _, system := range drivers.Names {
			current, baseline := r.Results[row][system], r.Results[row][system+baselineSuffix]
			if len(current) == 0 || len(baseline) == 0 {
				continue
			}
			line := []string{row, system}
			for _, q := range quantities {
				text := ""
				f, ok := ratio(current, baseline, q.of)
				if ok {
					text = f.String()
				}
				line = append(line, text)
			}
			lines = append(lines, line)
		}
	}
	if len(lines) == 1 {
		return nil
	}
	return lines
}
