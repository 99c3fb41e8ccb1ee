package main

import (
	"encoding/json"
	"errors"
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
func summarize(results io.Reader, out io.Writer) error {
	tests := map[string]event{}
	var slow strings.Builder
	for decoder := json.NewDecoder(results); ; {
		var e event
		if err := decoder.Decode(&e); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return fmt.Errorf("results: %w", err)
		}
		name := strings.TrimSpace(strings.TrimPrefix(e.Package, module) + " " + e.Test)
		if e.Elapsed >= slowSeconds && !strings.Contains(e.Test, "/") {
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
			fmt.Fprintf(&skipped, "FLAKY %s\n%s", name, strings.Join(lines[:min(len(lines), excerptLines)], ""))
		case "fail":
			fmt.Fprintf(&failed, "FAILED %s\n%s", name, strings.Join(lines[:min(len(lines), excerptLines)], ""))
		}
	}
	_, err := fmt.Fprintf(out, "%s%s%s%d passed, %d failed, %d skipped\n", &slow, &skipped, &failed, count["pass"]+count["flaky"], count["fail"], count["skip"])
	return err
}
