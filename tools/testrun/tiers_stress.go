package main

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

func raceUnit(dirs []string) []step {
	return []step{{dirs: dirs, tag: "failpoints", env: raceEnv, flags: "-race -short -p 3"}}
}

func racePhases(g groups) []phase {
	return []phase{
		{name: "race-unit", about: "unit tests of the packages that have concurrency", slots: 6, needs: programs, requires: gcc, steps: raceUnit(g.concurrent())},
		// These programs are about ten times slower, so the test that needs a long log to replay is left to the integration tier.
		{name: "race-suites", about: "tests/natskv and tests/limits against instrumented programs", slots: 6, needs: []string{"race-programs"}, requires: gcc,
			steps: []step{{
				dirs: []string{"tests/natskv", "tests/limits"}, env: raceEnv + ` GORACE="log_path=$TESTRUN_EVIDENCE/` + raceReport + `"`,
				flags: "-race -short -p 1 -skip TestRestartedNodeAnswersDuringItsReplay",
			}}},
		{name: "race-soak", about: "a soak run of instrumented programs", slots: 8, requires: gcc, takes: 5 * time.Minute,
			steps: []step{{env: raceEnv, script: strings.Replace(torture, "go run", "go run -race", 1) + "--soak --race --time 90s"}}},
	}
}

// repeatPhases run the new tests several times, to find those that fail only sometimes.
func repeatPhases(g groups, c change) []phase {
	const budget = 3 * time.Minute
	repeat := func(dirs []string, flags string) (steps []step) {
		for _, dir := range c.mostChanged(dirs) {
			for _, tag := range []string{"", "failpoints"} {
				if tests := c.newTests.in(dir).where(func(t test) bool { return t.tag == tag }); len(tests) > 0 {
					steps = append(steps, step{dirs: []string{dir}, tag: tag, run: tests.pattern(), env: previousRelease, flags: flags})
				}
			}
		}
		return steps
	}
	units, suites := slices.Concat(g.unit, g.smoke), slices.Concat(g.suites, g.system)
	return []phase{
		{name: "new-suite-tests", about: fmt.Sprintf("%d new tests of the suites, up to 3 times", len(c.newTests.in(suites...))),
			slots: 2, needs: clients, requires: c.known(), budget: budget, steps: repeat(suites, "-count=3 -parallel 2")},
		{name: "new-unit-tests", about: fmt.Sprintf("%d new unit tests, up to 20 times", len(c.newTests.in(units...))),
			slots: 1, needs: programs, requires: c.known(), budget: budget, steps: repeat(units, "-count=20 -short")},
	}
}

func stressPhases(g groups) []phase {
	// One test for each kind of request and of recovery.
	const withUsers = "^Test(Story|BadInput|Forms|Discovery|Batch|MsgID|Feed|Lease|KeyTTL|LockStory|Election|MoveLeader|GracefulStop|" +
		"FanoutTakeover|SnapshotToFollower|AllKilledAtOnce|GrowFromOne|LostDisk|DamagedWhileRunning|BackupUnderWrites|Restore)$"
	const kinds = "kill-leader,kill-follower,kill-all,stop-leader,pause-leader,pause-follower,isolate-leader,deaf-leader,combined," +
		"power-all,power-one,flip-state,failing-disk,lost-disk,kill-fanout,kill-gateway,kill-gateways,stop-gateway,pause-gateway"
	const planted = `sh tests/planted.sh "$KVORUM_TEST_SEED" `
	upgrades := g.tests.in(g.suites...).where(func(t test) bool { return t.releases || t.oldRelease })
	seeded := g.tests.in(g.unit...).where(func(t test) bool { return t.seeds })
	long := g.tests.where(test.long)
	mutants := g.tagged("mutants")
	return []phase{
		{name: "torture", about: "faults of nodes, disks, fan-outs and gateways", slots: 5, needs: programs, requires: linux, takes: 3 * time.Minute,
			steps: script(torture + `--bin "$KVORUM_BIN" --time 2m --rate 300 --faults ` + kinds)},
		{name: "torture-identity", about: "a late write, a twin cluster and an old password", slots: 5, needs: programs, requires: linux, takes: 3 * time.Minute,
			steps: script(torture + `--bin "$KVORUM_BIN" --time 0 --rate 100 --faults late-write,twin,old-password`)},
		{name: "torture-subscribers", about: "lost batches, and planted bugs that lose, repeat and reorder events", slots: 5, needs: programs, requires: faults,
			takes: 4 * time.Minute, steps: []step{
				{script: torture + `--bin "$KVORUM_BIN" --time 0 --rate 100 --faults lose-batches`},
				{script: planted + `batch-gap-accepted lose-batches 'FAILED: plain subscribers: .*missed'`},
				{script: planted + `stream-repeats lose-batches 'FAILED: plain subscribers: .*is repeated'`},
				{script: planted + `batch-reversed lose-batches 'FAILED: plain subscribers: .*out of order'`},
			}},
		{name: "torture-hub", about: "faults behind stock NATS servers", slots: 4, needs: programs, requires: linux, takes: time.Minute,
			steps: script(torture + `--bin "$KVORUM_BIN" --hub --time 20s --rate 200 --faults kill-hub,kill-all-hubs,kill-leader,lost-disk`)},
		{name: "soak", about: "scaled-down lifetimes and sizes", slots: 6, requires: linux, takes: 4 * time.Minute, steps: script(torture + "--soak --time 2m")},
		{name: "releases", about: "upgrades from every release", slots: 2, needs: programs,
			steps: []step{{dirs: upgrades.dirs(), run: upgrades.pattern(), env: "KVORUM_TEST_RELEASES=", flags: "-p 2"}}},
		{name: "long-tests", about: "the tests that take too long for CI", slots: 4, needs: clients,
			steps: []step{{dirs: long.dirs(), run: long.pattern(), flags: "-p 2"}}},
		{name: "users", about: "a part of tests/cluster with authentication", slots: 4, needs: programs,
			steps: []step{{dirs: []string{"tests/cluster"}, run: withUsers, env: "KVORUM_TEST_USERS=1", flags: "-parallel 4"}}},
		{name: "gateway-inside", about: "etcd conformance of a gateway in a node", slots: 2, needs: programs,
			steps: []step{{dirs: []string{"tests/etcd"}, run: "TestConformance", flags: "-inside"}}},
		{name: "unit-seeds", about: "the unit tests that try many seeds, with all of them", slots: 2,
			steps: []step{{dirs: seeded.dirs(), run: seeded.pattern(), env: largeHeap, flags: "-p 2"}}},
		// Run n has the seed plus n, so the digits keep the rounds of a search apart.
		{name: "sim", about: "120 simulations", slots: 4, steps: script(`go run ./tools/sim --seed "${KVORUM_TEST_SEED}000" --runs 120 --time 60`)},
		{name: "mutants", about: "every planted bug must be found", slots: 4, steps: []step{
			{script: `
				for program in node watch; do
					go build -o "$TESTRUN_WORK/shipped" ./services/$program/cmd/kvorum-$program
					if go tool nm "$TESTRUN_WORK/shipped" | grep -e core/mutant -e flow/failpoint; then echo "kvorum-$program contains code for tests"; exit 1; fi
				done`},
			{script: "go vet -tags mutants ./internal/core/mutant ./" + strings.Join(mutants.dirs, " ./")},
			mutants,
		}},
		{name: "fuzz-quick", about: "an unguided second for each fuzz target", slots: 4,
			steps: script(`GODEBUG=fuzzseed=$KVORUM_TEST_SEED QUICK=1 FUZZTIME=1s sh tests/fuzz.sh`)},
	}
}
