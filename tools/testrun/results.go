package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// results is a directory with the outcome of all phases and tests, and the evidence of those that have failed.
type results struct {
	dir       string
	temporary bool

	mu     sync.Mutex
	events []event
}

// openResults keeps the results in a directory, or in a temporary one if dir is empty.
func openResults(dir string) (_ *results, err error) {
	r := &results{temporary: dir == ""}
	if r.temporary {
		r.dir, err = os.MkdirTemp("", "kvorum-results-")
		return r, err
	}
	if r.dir, err = filepath.Abs(dir); err != nil {
		return nil, err
	}
	return r, os.MkdirAll(dir, 0o755)
}

func (r *results) add(e event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events = append(r.events, e)
}

// count returns how often a phase has ended with the action.
func (r *results) count(phase, action string) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(filter(r.events, func(e event) bool { return e.Phase == phase && e.Action == action }))
}

// close prints the summary, which ends with lastLine, and saves it. It returns an error if anything has failed.
func (r *results) close(out io.Writer, lastLine string) error {
	var summary strings.Builder
	summarizePackages(r.events, &summary)
	summarizePhases(filter(r.events, func(e event) bool { return e.Phase != "" }), &summary)
	// The messages of failed tests come last, because a truncated log keeps its end.
	summarize(filter(r.events, func(e event) bool { return e.Phase == "" }), &summary)
	summary.WriteString(lastLine)
	fmt.Fprint(out, summary.String())
	if r.temporary && !r.has("fail") && !r.has("flaky") {
		return os.RemoveAll(r.dir)
	}
	err := os.WriteFile(filepath.Join(r.dir, "summary"), []byte(summary.String()), 0o644)
	if r.has("fail") {
		err = errors.Join(err, fmt.Errorf("FAILED; the evidence is in %s", r.dir))
	}
	return err
}

func (r *results) has(action string) bool {
	return slices.ContainsFunc(r.events, func(e event) bool { return e.Action == action })
}
