package main

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestPackagesAreListedSlowestFirst(t *testing.T) {
	graph := must.TempFile(t, "actions.json", `[
		{"Mode": "build", "Package": "`+module+`a", "CmdUser": 1000000000, "CmdSys": 1000000000},
		{"Mode": "build", "Package": "`+module+`a_test", "CmdUser": 1000000000},
		{"Mode": "link", "Package": "`+module+`a.test", "CmdUser": 1000000000},
		{"Mode": "test run", "Package": "`+module+`a", "CmdUser": 9000000000},
		{"Mode": "build", "Package": "net/http", "CmdUser": 3000000000}]`)
	var summary strings.Builder
	summarizePackages(append(buildTimes(graph),
		event{Action: "ok", Package: module + "a", Elapsed: 1},
		event{Action: "ok", Package: module + "slow", Elapsed: 20},
		event{Action: "pass", Package: module + "slow", Test: "TestPart", Elapsed: 19},
		event{Action: "ok", Package: module + "quick", Elapsed: 1},
	), &summary)
	must.DeepEqual(t, strings.Split(summary.String(), "\n"), []string{
		"    0 s CPU to build    20 s to test  slow",
		"    4 s CPU to build     1 s to test  a",
		"    3 s CPU to build     0 s to test  dependencies",
		"    0 s CPU to build     1 s to test  1 packages below 2 s each",
		"",
	})
}
