package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// rerunsMax bounds the reruns after one go test: more failures are not chance.
const rerunsMax = 8

// conclusive matches the output of a failure that counts even if it happens once. NO RERUN is
// from harness.Verdict.
var conclusive = regexp.MustCompile(`(?m)^panic: |^fatal error: |DATA RACE|NO RERUN`)

// rerun runs each failed test once more. If all pass, it marks their results as flaky and returns true.
func rerun(results []event, args []string, packages string) bool {
	allowed, err := regexp.Compile(packages)
	if packages == "" || err != nil {
		return false
	}
	var tests []event
	for _, e := range results {
		switch {
		case e.Action != "fail":
		case !allowed.MatchString(e.Package) || conclusive.MatchString(e.Output):
			return false
		case e.Test == "": // The package comes after its tests. Without a failed one, its build or setup failed.
			if !slices.ContainsFunc(tests, func(t event) bool { return t.Package == e.Package }) {
				return false
			}
		case !strings.Contains(e.Test, "/"):
			tests = append(tests, e)
		}
	}
	if len(tests) == 0 || len(tests) > rerunsMax {
		return false
	}
	flags := slices.DeleteFunc(slices.Clone(args), func(arg string) bool {
		return strings.HasPrefix(arg, ".") || strings.HasPrefix(arg, module)
	})
	for _, e := range tests {
		fmt.Println("running once more:", e.Package, e.Test)
		if _, err := goTest(slices.Concat([]string{e.Package}, flags, []string{"-run", "^" + e.Test + "$"})); err != nil {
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
