package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"
)

// event is a line of go test -json; see go doc test2json. A result is an event with the action pass,
// flaky, fail or skip, and with all output of a test that did not pass. A package that passes has the
// action ok, and buildTimes adds the action built. A phase can also be unfinished or unreached.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64 // in seconds
	Path                          string  // of the evidence
	Repeat                        string  // the command that repeats a failure

	Phase string  // only in the result of a phase
	CPU   float64 // of a phase or a build, in seconds
}

func (e event) dir() string { return strings.TrimPrefix(e.Package, module) }

func (e event) failed() bool { return e.Action == "fail" }

// hangAfter is the silence of a package after which its tests count as failed if they are stopped.
// A search can end before the timeout of go test.
const hangAfter = 10 * time.Minute

// record reads the events of one go test, returns the results, and prints what go test prints without -json.
func record(events io.Reader, log io.Writer) (results []event, _ error) {
	running := map[string]map[string][]string{} // output by package and test; "" is the package itself
	artifacts := map[[2]string]string{}         // directories by package and test
	heard := map[string]time.Time{}             // the last event by package
	finish := func(action, pkg, test string, elapsed float64) {
		output := strings.Join(running[pkg][test], "")
		delete(running[pkg], test)
		switch action {
		case "fail":
			fmt.Fprint(log, output)
		case "pass":
			output = ""
		}
		results = append(results, event{Action: action, Package: pkg, Test: test, Output: output, Elapsed: elapsed, Path: artifacts[[2]string{pkg, test}]})
		delete(artifacts, [2]string{pkg, test})
	}
	for lines := bufio.NewReader(events); ; {
		line, err := lines.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			for pkg, tests := range running {
				for _, test := range slices.Backward(slices.Sorted(maps.Keys(tests))) {
					// go test was killed. Its events do not tell an error from another message, so the reader must.
					output := strings.Join(tests[test], "")
					if strings.Contains(output, "WARNING: DATA RACE") || hasFailedSubtest(pkg, test, results) {
						finish("fail", pkg, test, 0)
					} else if test != "" && time.Since(heard[pkg]) > hangAfter {
						tests[test] = append(tests[test], fmt.Sprintf("the package's tests have made no progress for %v\n", hangAfter))
						finish("fail", pkg, test, 0)
					} else if test != "" && output != "" {
						fmt.Fprintf(log, "--- STOPPED: %s %s\n%s", pkg, test, output)
					}
				}
			}
			return results, nil
		} else if err != nil {
			return results, fmt.Errorf("output of go test: %w", err)
		}
		var e event
		if json.Unmarshal(line, &e) != nil { // a message of the go command
			e = event{Action: "build-output", Output: string(line)}
		}
		if running[e.Package] == nil {
			running[e.Package] = map[string][]string{}
		}
		tests := running[e.Package]
		heard[e.Package] = time.Now()
		switch {
		case e.Action == "build-output":
			fmt.Fprint(log, e.Output)
		case e.Action == "artifacts":
			artifacts[[2]string{e.Package, e.Test}] = e.Path
		case e.Action == "run":
			tests[e.Test] = nil
		case e.Action == "output":
			if !strings.HasPrefix(e.Output, "=== ") {
				tests[e.Test] = append(tests[e.Test], e.Output)
			}
		case e.Test != "" && (e.Action == "pass" || e.Action == "fail" || e.Action == "skip"):
			finish(e.Action, e.Package, e.Test, e.Elapsed)
		case e.Action == "pass" && !slices.Contains(tests[""], "PASS\n"):
			tests[""] = append(tests[""], "the test program has exited with status 0, but its tests have not passed\n")
			finish("fail", e.Package, "", 0)
		case e.Action == "pass":
			fmt.Fprint(log, tests[""][len(tests[""])-1]) // ok, the package and its duration
			results = append(results, event{Action: "ok", Package: e.Package, Elapsed: e.Elapsed})
			delete(running, e.Package)
		case e.Action == "skip": // the package has no tests with these build tags
			results = append(results, event{Action: "ok", Package: e.Package})
		case e.Action == "fail":
			// A timeout or a crash leaves tests without a result. The package comes last.
			for _, test := range slices.Backward(slices.Sorted(maps.Keys(tests))) {
				finish("fail", e.Package, test, 0)
			}
		}
	}
}
