package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"
)

// listedSeconds is the build and test time from which the summary gives a package a line of its own.
const listedSeconds = 2

// buildAction is an entry of the file that go test writes with -debug-actiongraph.
type buildAction struct {
	Mode, Package   string
	CmdUser, CmdSys time.Duration
}

// buildTimes returns an event with the action "built" for each package that go test has compiled or linked. A test program
// counts for its package. It returns nothing if go test was killed before it wrote the file.
func buildTimes(actionGraph string) (built []event) {
	var actions []buildAction
	content, err := os.ReadFile(actionGraph)
	if err != nil || json.Unmarshal(content, &actions) != nil {
		return nil
	}
	cpu := map[string]time.Duration{}
	for _, a := range actions {
		if a.Mode != "build" && a.Mode != "link" {
			continue
		}
		pkg := strings.TrimSuffix(strings.TrimSuffix(a.Package, ".test"), "_test")
		if !strings.HasPrefix(pkg, module) {
			pkg = "dependencies"
		}
		cpu[pkg] += a.CmdUser + a.CmdSys
	}
	for pkg, took := range cpu {
		if took > 0 {
			built = append(built, event{Action: "built", Package: pkg, CPU: took.Seconds()})
		}
	}
	return built
}

// packageTime is the CPU time of a package's builds, and the time that its tests have run, in seconds.
type packageTime struct{ build, test float64 }

func (t packageTime) total() float64 { return t.build + t.test }

// summarizePackages prints the times of the packages, added up over all phases. The slowest package comes first.
func summarizePackages(results []event, out io.Writer) {
	times := map[string]packageTime{}
	for _, e := range results {
		if e.Action == "built" || e.Action == "ok" {
			t := times[e.dir()]
			times[e.dir()] = packageTime{t.build + e.CPU, t.test + e.Elapsed}
		}
	}
	dirs := slices.Sorted(maps.Keys(times))
	slices.SortStableFunc(dirs, func(a, b string) int { return cmp.Compare(times[b].total(), times[a].total()) })
	printLine := func(t packageTime, name string) {
		fmt.Fprintf(out, "%5.0f s CPU to build %5.0f s to test  %s\n", t.build, t.test, name)
	}
	var rest packageTime
	var others int
	for _, dir := range dirs {
		t := times[dir]
		if t.total() >= listedSeconds {
			printLine(t, dir)
			continue
		}
		rest = packageTime{rest.build + t.build, rest.test + t.test}
		others++
	}
	if others > 0 {
		printLine(rest, fmt.Sprintf("%d packages below %d s each", others, listedSeconds))
	}
}
