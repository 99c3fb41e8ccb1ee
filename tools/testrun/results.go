package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

const resultsFile = "results.json"

// results is a directory with the outcome of all phases and tests, and the evidence of those that have failed.
type results struct {
	dir       string
	temporary bool

	mu     sync.Mutex
	events []event
}

// openResults continues the results in a directory, or creates a temporary one.
func openResults(dir string) (_ *results, err error) {
	r := &results{temporary: dir == ""}
	if r.temporary {
		r.dir, err = os.MkdirTemp("", "kvorum-results-")
		return r, err
	}
	if r.dir, err = filepath.Abs(dir); err != nil {
		return nil, err
	}
	earlier, err := os.ReadFile(filepath.Join(dir, resultsFile))
	if errors.Is(err, fs.ErrNotExist) {
		return r, os.MkdirAll(dir, 0o755)
	}
	if err == nil {
		err = json.Unmarshal(earlier, &r.events)
	}
	if err != nil {
		return nil, fmt.Errorf("the earlier results in %s: %w", r.dir, err)
	}
	return r, nil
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
	encoded, err := json.Marshal(r.events)
	if r.has("fail") {
		err = errors.Join(err, fmt.Errorf("FAILED; the evidence is in %s", r.dir))
	}
	return errors.Join(err, os.WriteFile(filepath.Join(r.dir, resultsFile), encoded, 0o644),
		os.WriteFile(filepath.Join(r.dir, "summary"), []byte(summary.String()), 0o644))
}

func (r *results) has(action string) bool {
	return slices.ContainsFunc(r.events, func(e event) bool { return e.Action == action })
}
