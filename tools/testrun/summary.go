package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

const module = "github.com/kvorum/kvorum/"

// excerptLines limits the output of a failed test in the summary. The log has all of it.
const excerptLines = 12

// slowSeconds is the duration from which the summary lists a test as slow.
const slowSeconds = 30

// precedence decides the result of a test that ran several times: one failure counts,
// and a skip counts only if the test never ran.
var precedence = map[string]int{"skip": 1, "pass": 2, "flaky": 3, "fail": 4}

// summarize prints the slow tests, the skipped ones with their reasons, the flaky and the failed tests, and the totals.
func summarize(results []event, out io.Writer) {
	tests := map[string]event{}
	var slow strings.Builder
	for _, e := range results {
		name := strings.TrimSpace(e.dir() + " " + e.Test)
		if e.Elapsed >= slowSeconds && e.Test != "" && !strings.Contains(e.Test, "/") {
			fmt.Fprintf(&slow, "SLOW %s: %.0f s\n", name, e.Elapsed)
		}
		if precedence[e.Action] > precedence[tests[name].Action] {
			tests[name] = e
		}
	}
	count := map[string]int{}
	var skipped, failed strings.Builder
	for _, name := range slices.Sorted(maps.Keys(tests)) {
		e := tests[name]
		count[e.Action]++
		lines := slices.DeleteFunc(slices.Collect(strings.Lines(e.Output)), func(line string) bool {
			return strings.HasPrefix(strings.TrimSpace(line), "--- ")
		})
		switch e.Action {
		case "skip":
			fmt.Fprintf(&skipped, "SKIPPED %s: %s\n", name, strings.Join(strings.Fields(strings.Join(lines, " ")), " "))
		case "flaky":
			fmt.Fprintf(&skipped, "FLAKY %s\n%s%s", name, strings.Join(lines[:min(len(lines), excerptLines)], ""), e.pointers())
		case "fail":
			fmt.Fprintf(&failed, "FAILED %s\n%s%s", name, strings.Join(lines[:min(len(lines), excerptLines)], ""), e.pointers())
		}
	}
	fmt.Fprintf(out, "%s%s%s%d passed, %d failed, %d skipped\n", &slow, &skipped, &failed, count["pass"]+count["flaky"], count["fail"], count["skip"])
}

// summarizePhases prints the durations of the phases, and those that were skipped, ran out of time or failed.
func summarizePhases(results []event, out io.Writer) {
	var notes, failed strings.Builder
	var unreached []string
	finished := map[string]bool{} // in any round of a search
	for _, e := range results {
		if e.Elapsed > 0 {
			fmt.Fprintf(out, "%5.0f s %5.0f s CPU  %s\n", e.Elapsed, e.CPU, e.Phase)
		}
		switch {
		case e.Action == "skip":
			fmt.Fprintf(&notes, "SKIPPED %s: %s\n", e.Phase, e.Output)
		case e.Action == "fail":
			finished[e.Phase] = true
			fmt.Fprintf(&failed, "FAILED %s\n    %s\n%s", e.Phase, strings.ReplaceAll(e.Output, "\n", "\n    "), e.pointers())
		case e.Action == "pass" || finished[e.Phase]:
			finished[e.Phase] = true
		case e.Action == "unfinished":
			fmt.Fprintf(&notes, "OUT OF TIME %s: %s\n", e.Phase, e.Output)
		default:
			unreached = append(unreached, e.Phase)
		}
	}
	if len(unreached) > 0 {
		slices.Sort(unreached)
		fmt.Fprintln(&notes, "NOT REACHED", strings.Join(unreached, " "))
	}
	fmt.Fprint(out, notes.String(), failed.String())
}

// pointers returns the lines that say where the evidence of a failure is, and how to repeat it.
func (e event) pointers() (lines string) {
	if e.Path != "" {
		lines += "    evidence: " + e.Path + "\n"
	}
	if e.Repeat != "" {
		lines += "    to repeat: " + e.Repeat + "\n"
	}
	return lines
}
