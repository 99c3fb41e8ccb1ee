// Command testreport runs go test and records the result of each test, so that a
// series of runs can end with one summary of what failed and what was skipped.
//
//	testreport FILE ARGS...   runs go test ARGS, and appends the results to FILE
//	testreport FILE           prints the summary of FILE
//
// Like go test, it prints one line per package and the output of failed tests.
//
// A test whose set-up has failed in tests/harness runs once more, alone. If it then passes, the summary
// lists it as flaky. Every other failure is final.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
)

func main() {
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "usage: testreport FILE [arguments of go test]")
		os.Exit(2)
	}
	if err := run(os.Args[1], os.Args[2:]); err != nil {
		fmt.Fprintln(os.Stderr, "testreport:", err)
		os.Exit(1)
	}
}

func run(path string, args []string) error {
	results, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer results.Close()
	if len(args) == 0 {
		return summarize(results, os.Stdout)
	}
	events, failed := goTest(args)
	if failed != nil && rerun(events, args) {
		failed = nil
	}
	for _, e := range events {
		if err := json.NewEncoder(results).Encode(e); err != nil { // one write, so runs can share a file
			return err
		}
	}
	return failed
}

// goTest returns the results even if go test fails.
func goTest(args []string) ([]event, error) {
	cmd := exec.Command("go", append([]string{"test", "-json"}, args...)...)
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	results, err := record(events, os.Stdout)
	events.Close() // after an error, go test must not block on the pipe
	return results, errors.Join(err, cmd.Wait())
}
