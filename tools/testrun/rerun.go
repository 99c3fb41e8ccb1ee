package main

import (
	"regexp"
	"slices"
	"strings"
)

// rerunsMax bounds the reruns after one go test: more failures are not chance.
const rerunsMax = 8

// setUpFailed is what tests/harness logs if a test's first failure is in its set-up.
const setUpFailed = "SET-UP FAILED"

var (
	// crash matches a failure that counts even in a set-up, also in the indented log of a server.
	crash = regexp.MustCompile(`(?m)^\s*(panic: |fatal error: |goroutine \d+ .*\[)|DATA RACE`)
	// message matches a line that a test has logged.
	message = regexp.MustCompile(`(?m)^\s+\S+\.go:\d+: `)
)

// failedInSetUp reports whether a failed test has no failed check of its own. go test does not tell
// errors from other messages, so the parent of a failed subtest must have logged nothing.
func failedInSetUp(test event, results []event) bool {
	if strings.Contains(test.Output, setUpFailed) {
		return true
	}
	return !message.MatchString(test.Output) && hasFailedSubtest(test.Package, test.Test, results)
}

func hasFailedSubtest(pkg, test string, results []event) bool {
	return slices.ContainsFunc(results, func(e event) bool {
		return e.Action == "fail" && e.Package == pkg && strings.HasPrefix(e.Test, test+"/")
	})
}

// rerun runs the failed tests once more if all have failed in their set-up. If they pass, it marks their
// results as flaky and returns true.
func rerun(results []event, run func(event) (passed bool)) bool {
	var tests []event
	for _, e := range results {
		switch {
		case e.Action != "fail":
		case crash.MatchString(e.Output):
			return false
		case e.Test == "" && !strings.Contains("\n"+e.Output, "\nFAIL\n"): // The program has ended before its last test.
			return false
		case e.Test == "": // The package comes after its tests. Without a failed one, its build or setup failed.
			if !slices.ContainsFunc(tests, func(t event) bool { return t.Package == e.Package }) {
				return false
			}
		case !failedInSetUp(e, results):
			return false
		case !strings.Contains(e.Test, "/"):
			tests = append(tests, e)
		}
	}
	if len(tests) == 0 || len(tests) > rerunsMax {
		return false
	}
	for _, e := range tests {
		if !run(e) {
			return false
		}
	}
	for i, e := range results {
		if e.Action == "fail" {
			results[i].Action = "flaky"
		}
	}
	return true
}
