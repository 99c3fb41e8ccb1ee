package main

import "slices"

// allPhases returns all phases, in the order in which they start.
func allPhases(tests inventory, c change) []phase {
	g := groupPackages(tests)
	affected := func(p phase) bool { return c.touches(p.inputs) }
	return slices.Concat(
		tier("unit", unitPhases(g)),
		tier("setup", setupPhases()),
		tier("lint", lintPhases),
		// The longest suites come first. Once smaller phases have their slots, they would run last, and alone.
		tier("integration", integrationPhases(g)),
		tier("integration", filter(toolPhases(g), affected)),
		tier("system", systemPhases(g)),
		tier("changed", changedPhases(g, c)),
		tier("race", racePhases(g)),
		tier("stress", stressPhases(g)),
		tier("stress", repeatPhases(g, c)),
		tier("stress", slices.DeleteFunc(toolPhases(g), affected)),
		tier("release", releasePhases(g)),
	)
}

func tier(name string, phases []phase) []phase {
	for i := range phases {
		phases[i].tier = name
	}
	return phases
}

// groups has the directories of the product's module that have tests. A package belongs to one group by
// its path, so a new one needs no registration.
type groups struct {
	tests                                        inventory
	unit, smoke, suites, system, sites, packages []string
}

func groupPackages(tests inventory) groups {
	g := groups{tests: tests}
	for _, dir := range g.dirsOf(".") {
		group := &g.unit
		switch {
		case dir == "tests/sites":
			group = &g.sites
		case dir == "tests/packages":
			group = &g.packages
		case dir == "tools/torture" || within(dir, "tests/containers", "tools/torture/powerfs", "tools/torture/diskerror"):
			group = &g.system
		case within(dir, "tests") && !within(dir, "tests/smoke", "tests/testseed"):
			group = &g.suites
		case slices.ContainsFunc(tests.in(dir), func(t test) bool { return t.processes }):
			group = &g.smoke
		}
		*group = append(*group, dir)
	}
	g.unit = first(g.unit, "internal/natsbus", "services/watch", "internal/testkit/sim", "internal/core/mvcc", "services/console", "services/etcd", "tools/kvorum/cli")
	g.suites = first(g.suites, "tests/cluster", "tests/conformance", "tests/manual", "tests/upgrade", "tests/etcd")
	return g
}

// first moves the packages that take longest to the front, so that a run does not end with one of them alone.
func first(dirs []string, longest ...string) (sorted []string) {
	for _, parent := range longest {
		sorted = append(sorted, filter(dirs, func(dir string) bool { return within(dir, parent) })...)
	}
	return append(sorted, filter(dirs, func(dir string) bool { return !within(dir, longest...) })...)
}

func (g groups) dirsOf(module string) []string {
	return g.tests.where(func(t test) bool { return t.module == module && t.tag != notBuilt }).dirs()
}

// module runs all tests of a module.
func (g groups) module(dir string) []step {
	return []step{{module: dir, dirs: g.dirsOf(dir), flags: "-p 1"}}
}

// tagged runs the tests that need a build tag.
func (g groups) tagged(tag string) step {
	tests := g.tests.where(func(t test) bool { return t.module == "." && t.tag == tag })
	return step{tag: tag, dirs: tests.dirs(), run: tests.pattern()}
}

// concurrent returns the packages for the race detector. The core and the simulator run in one goroutine.
func (g groups) concurrent() []string {
	return filter(slices.Concat(g.unit, g.smoke, g.suites), func(dir string) bool {
		return within(dir, "internal", "libs", "services", "tools/kvorum", "tools/torture/internal", "tests/client") &&
			!within(dir, "libs/api", "internal/core", "internal/testkit/sim", "internal/testkit/check", "libs/client/watchstate") && concurrent(dir)
	})
}

var (
	linux  = requirement{`[ "$(uname)" = Linux ]`, "Linux"}
	gcc    = requirement{linux.condition + " && have gcc", "Linux and gcc"}
	root   = requirement{linux.condition + ` && [ "$(id -u)" = 0 ]`, "root on Linux"}
	faults = requirement{root.condition + " && have ip iptables && [ -e /dev/fuse ] && [ -e /dev/net/tun ]", root.text + ", ip, iptables, /dev/fuse and /dev/net/tun"}
)
