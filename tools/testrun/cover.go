package main

import "os"

const coveredPackages = "-coverpkg=" + module + "internal/...," + module + "libs/...," + module + "services/...," + module + "tools/kvorum/..."

// coverDir is where tests and programs write their counters. It is empty unless tests/cover.sh runs them.
func coverDir() string { return os.Getenv("KVORUM_TEST_COVER") }

// coverFlags are the last arguments of go test. It would give the test and its children a temporary directory.
func coverFlags() []string {
	if coverDir() == "" {
		return nil
	}
	return []string{coveredPackages, "-exec=env 'GOCOVERDIR=" + coverDir() + "'", "-args", "-test.gocoverdir=" + coverDir()}
}

// buildPrograms is the script that puts the programs into the directory $bin.
func buildPrograms() string {
	if coverDir() == "" {
		return `make build; cp bin/kvorum* "$bin"`
	}
	return `go build ` + coveredPackages + ` -ldflags=-w -o "$bin/" ` + programPackages + `
		echo 'export GOCOVERDIR="$KVORUM_TEST_COVER"' >>"$TESTRUN_EXPORTS"`
}
