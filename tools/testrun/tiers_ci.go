package main

import (
	"fmt"
	"slices"
	"time"
)

const (
	noMount = "KVORUM_TEST_NO_MOUNT=1"
	// previousRelease limits harness.EachRelease. The phase "releases" has the others.
	previousRelease = "KVORUM_TEST_RELEASES=previous"
	torture         = `go run ./tools/torture --seed "$KVORUM_TEST_SEED" --dir "$TESTRUN_EVIDENCE/run" `
)

// longTests repeat what other tests check, at a scale that takes much CPU time. CI runs those of the unit tests only with -short,
// and leaves the others out. The phase "long-tests" has them all.
var longTests = map[string][]string{
	"internal/badgerstore": {"TestMetamorphicFaults"},
	"internal/testkit/sim": {"TestBucket", "TestJourneys", "TestSeeds"},
	"tests/cluster":        {"TestManyLeasesEndTogether"},
	"tests/conformance":    {"TestStockClientsInARollingRestart"},
	"tests/etcd":           {"TestFlood"},
	"tests/module":         {"TestFromAnotherModule"},
}

func (t test) long() bool { return slices.Contains(longTests[t.dir], t.name) }

// Many unit tests wait more than they compute, so more of them run at once than there are cores.
func unitPhases(g groups) []phase {
	return []phase{
		{name: "unit-short", about: "unit tests with -short", slots: 5, steps: []step{{dirs: g.unit, env: noMount + " " + largeHeap, flags: "-short -p 4 -parallel 4", cached: true}}},
		{name: "smoke", about: "a few real processes", slots: 1, steps: []step{{dirs: g.smoke, env: noMount, flags: "-short -p 1"}}},
	}
}

var lintPhases = []phase{
	{name: "format", about: "gofmt", steps: script(`
		unformatted=$(gofmt -l internal libs services tools tests)
		[ -z "$unformatted" ] || { echo "run gofmt -w on: $unformatted"; exit 1; }`)},
	{name: "golangci-lint", about: "make lint, which includes go vet", steps: script("make lint")},
	{name: "tidy", about: "the repository's rules", steps: script("go run ./tools/tidy")},
	{name: "generated", about: "generated code is up to date", steps: script("make stale"),
		requires: requirement{"have protoc protoc-gen-go", "protoc 3.21.12 and protoc-gen-go v1.36.12"}},
	{name: "python-lint", about: "ruff and mypy", needs: []string{"client-packages"},
		requires: requirement{`[ -n "${KVORUM_TEST_PYTHON:-}" ]`, "Python 3.15 with venv, and its package registry"},
		steps: script(`
			cd libs/python
			for check in check "format --check"; do
				"$KVORUM_TEST_PYTHON" -m ruff $check --no-cache --config pyproject.toml src tests bench ../../tests/conformance/drivers || status=1
			done
			"$KVORUM_TEST_PYTHON" -m mypy --strict --cache-dir /dev/null src
			exit ${status:-0}`)},
	// The strict compiler has run when the package was built, in this copy of its sources.
	{name: "typescript-lint", about: "ESLint", needs: []string{"client-packages"},
		requires: requirement{`[ -n "${KVORUM_TEST_NPM_PROJECT:-}" ]`, "Node 26 with npm, and its package registry"},
		steps: script(`
			cp tests/conformance/drivers/*.mjs "$TESTRUN_WORK/clients/typescript"
			cd "$TESTRUN_WORK/clients/typescript"
			npm run lint`)},
}

func systemPhases(g groups) []phase {
	// A run injects each kind once before it repeats any.
	const kinds = "kill-leader,kill-all,pause-leader,isolate-leader,power-all,flip-state,lost-disk,kill-fanout,kill-gateway"
	const docker = `KVORUM_TEST_CONTAINERS="$({ docker info && { docker compose version || docker-compose version; }; } >/dev/null 2>&1 && echo 1)"`
	return []phase{
		{name: "torture-short", about: "real processes under the main faults", slots: 4, needs: programs, requires: linux, takes: 90 * time.Second,
			steps: script(torture + `--bin "$KVORUM_BIN" --time 1m --rate 300 --faults ` + kinds)},
		{name: "torture-privileges", about: "skipped if the torture runs lack partitions and disk faults", requires: faults},
		{name: "fault-injection", about: "containers, power failures and disk errors", slots: 2, needs: programs,
			steps: []step{{dirs: g.system, env: docker, flags: "-p 1"}}},
		{name: "chart", about: "the rendered Helm chart", slots: 1, needs: programs,
			steps: []step{{module: "tests/kubernetes", dirs: []string{"tests/kubernetes"}}}},
	}
}

func integrationPhases(g groups) (phases []phase) {
	for _, dir := range g.suites {
		p := phase{name: dir, about: "a suite", slots: 1, needs: programs}
		switch {
		case dir == "tests/conformance":
			p.slots, p.needs = 4, clients
		case dir == "tests/cluster":
			p.slots = 4
		case slices.ContainsFunc(g.tests.in(dir), func(t test) bool { return t.parallel }):
			p.slots = 2
		}
		left := g.tests.in(dir).where(func(t test) bool { return t.oldRelease || t.long() })
		p.steps = []step{{dirs: []string{dir}, skip: left.pattern(), env: previousRelease, flags: fmt.Sprint("-parallel ", max(p.slots, 2))}}
		phases = append(phases, p)
	}
	shortened := g.tests.in(slices.Concat(g.unit, g.smoke)...).where(func(t test) bool { return t.shortened && !t.long() })
	return append(phases, []phase{
		{name: "unit-long", about: "the unit tests that -short shortens, at full length", slots: 2, needs: programs,
			steps: []step{{dirs: shortened.dirs(), run: shortened.pattern(), flags: "-p 2"}}},
		{name: "browser", about: "the console and the TypeScript package in Chromium", slots: 2, needs: clients, steps: g.module("tests/external")},
		{name: "failpoints", about: "tests that force an order of events", slots: 1, steps: []step{g.tagged("failpoints")}},
		{name: "sim-short", about: "40 simulations", steps: script(`go run ./tools/sim --seed "$KVORUM_TEST_SEED" --runs 40 --time 60`)},
	}...)
}

// toolPhases compile large dependencies for a few tests, whose result only a change of their inputs affects.
func toolPhases(g groups) []phase {
	return []phase{
		{name: "semantics", about: "the state machine beside etcd's own code",
			inputs: []string{"internal/core/mvcc", "tools/bench", ":!*.md"},
			steps:  []step{{module: "tools/bench", dirs: []string{"tools/bench"}, run: "^TestSemanticsAreEtcds$"}}},
		{name: "release-tools", about: "the release builder",
			inputs: []string{"tools/dist", "deploy/systemd", ":!*.md"}, steps: g.module("tools/dist")},
	}
}

// changedPhases have a budget, which bounds their time however large the change is.
func changedPhases(g groups, c change) []phase {
	raced := c.mostChanged(g.concurrent())
	return []phase{
		{name: "race-changed", about: fmt.Sprintf("the race detector on %d packages that have changed since %.8s", len(raced), c.base),
			slots: 3, needs: programs, budget: 3 * time.Minute, steps: raceUnit(raced),
			requires: requirement{gcc.condition + " && " + c.known().condition, gcc.text + ", and " + c.known().text}},
	}
}
