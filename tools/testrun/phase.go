package main

import (
	"fmt"
	"path"
	"slices"
	"time"
)

// phase is a named part of a tier.
type phase struct {
	name, tier, about string
	steps             []step // each runs even if an earlier one has failed
	// slots is about how many clusters it runs at a time. A phase without slots only computes, and has no
	// timeouts that matter. Those run one at a time, with the CPU that the others leave.
	slots    int
	needs    []string // phases of the tier setup, which run first
	requires requirement
	// mandatory makes the phase fail if its requirement is not met. Other phases are then skipped.
	mandatory bool
	// budget, if set, ends the phase without a failure. The summary lists what it has not reached.
	budget time.Duration
	// takes is the time below which it has no result, so a search does not start it with less.
	takes time.Duration
	// inputs are git's patterns for the files that usually break it. If one has changed, CI includes one of the toolPhases, and a
	// search includes a release check.
	inputs []string
}

// step is a shell script or a run of go test. Both get the variables of the phases that they need, and these:
//
//	KVORUM_TEST_SEED   the seed
//	TESTRUN_EVIDENCE   a directory that is kept if the phase fails
//	TESTRUN_WORK       a directory for the whole run
//	TESTRUN_EXPORTS    a file to which a phase of the tier setup writes its variables, as shell commands
type step struct {
	script string
	env    string // assignments, in the syntax of the shell

	module string   // the directory of go.mod, if that is not the repository's
	dirs   []string // of the packages, relative to the repository; with a script, those that it tests
	tag    string
	run    string // the patterns of go test's -run and -skip
	skip   string
	flags  string
	// cached lets Go reuse results. Its cache does not know the programs that a test starts, and keeps no artifacts.
	cached bool
	// ownTemp gives it a TMPDIR that is removed afterwards. A step with a deadline always has one.
	ownTemp bool
}

// requirement is a condition in the syntax of the shell, with the function have PROGRAM..., and its description.
type requirement struct{ condition, text string }

func script(text string) []step { return []step{{script: text}} }

// selectPhases returns the phases with the given names or tiers.
func selectPhases(all []phase, names []string) ([]phase, error) {
	for _, name := range names {
		if !slices.ContainsFunc(all, func(p phase) bool { return p.name == name || p.tier == name }) {
			return nil, fmt.Errorf("%s is neither a tier nor a phase; -list prints them", name)
		}
	}
	return filter(all, func(p phase) bool { return slices.Contains(names, p.name) || slices.Contains(names, p.tier) }), nil
}

// narrow reduces phases to the Go tests that the flags -package and -run select.
func narrow(phases []phase, o options) (narrowed []phase) {
	if o.pkg == "" && o.run == "" {
		return phases
	}
	for _, p := range phases {
		var steps []step
		for _, s := range p.steps {
			if o.run != "" {
				s.run, s.skip = o.run, ""
			}
			s.dirs = filter(s.dirs, func(dir string) bool { return o.pkg == "" || dir == path.Clean(o.pkg) })
			if s.script == "" && len(s.dirs) > 0 {
				steps = append(steps, s)
			}
		}
		if p.steps, p.budget = steps, 0; len(steps) > 0 {
			narrowed = append(narrowed, p)
		}
	}
	return narrowed
}
