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

// event is a line of go test -json; see go doc test2json. A line of the results file is
// an event with the action pass, flaky, fail or skip, and with all output of a test that did not pass.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64 // in seconds
}

// record reads the events of one go test, returns the results, and prints what go test prints without -json.
func record(events io.Reader, log io.Writer) (results []event, _ error) {
	running := map[string]map[string][]string{} // output by package and test; "" is the package itself
	finish := func(action, pkg, test string, elapsed float64) {
		output := strings.Join(running[pkg][test], "")
		delete(running[pkg], test)
		switch action {
		case "fail":
			fmt.Fprint(log, output)
		case "pass":
			output = ""
		}
		results = append(results, event{action, pkg, test, output, elapsed})
	}
	for decoder := json.NewDecoder(events); ; {
		var e event
		err := decoder.Decode(&e)
		if errors.Is(err, io.EOF) {
			return results, nil
		} else if err != nil {
			return results, fmt.Errorf("output of go test: %w", err)
		}
		if running[e.Package] == nil {
			running[e.Package] = map[string][]string{}
		}
		tests := running[e.Package]
		switch {
		case e.Action == "build-output":
			fmt.Fprint(log, e.Output)
		case e.Action == "run":
			tests[e.Test] = nil
		case e.Action == "output":
			if !strings.HasPrefix(e.Output, "=== ") {
				tests[e.Test] = append(tests[e.Test], e.Output)
			}
		case e.Test != "" && (e.Action == "pass" || e.Action == "fail" || e.Action == "skip"):
			finish(e.Action, e.Package, e.Test, e.Elapsed)
		case e.Action == "pass" && len(tests[""]) > 0:
			fmt.Fprint(log, tests[""][len(tests[""])-1]) // ok, the package and its duration
		case e.Action == "fail":
			// A timeout or a crash leaves tests without a result. The package comes last.
			for _, test := range slices.Backward(slices.Sorted(maps.Keys(tests))) {
				finish("fail", e.Package, test, 0)
			}
		}
	}
}
