package main

import (
	"math"
	"time"
)

// alone are the slots of a phase beside which no other starts a cluster.
const alone = math.MaxInt32

const controlPlanePath = `PATH="${KVORUM_CONTROL_PLANE:+$KVORUM_CONTROL_PLANE:}$PATH"`

// releasePhases take long, and rarely change their result.
func releasePhases(g groups) []phase {
	controlPlane := requirement{
		root.condition + " && " + controlPlanePath + ` &&
			have ip nsenter unshare helm kubectl kube-apiserver kube-controller-manager kube-scheduler`,
		root.text + ", ip, helm, kubectl, kube-apiserver, kube-controller-manager and kube-scheduler",
	}
	return []phase{
		{name: "packages", about: "the system packages, on machines with systemd", slots: 4, needs: programs, takes: 5 * time.Minute,
			inputs: []string{"deploy/systemd", "docs/install/machines.md", "docs/operate/upgrade.md", "tests/packages", "tools/dist"},
			steps:  []step{{dirs: g.packages, env: `KVORUM_TEST_PACKAGES="$(` + root.condition + ` && have mmdebstrap systemd-nspawn ip && echo 1)"`}}},
		{name: "macos", about: "the linter on the programs and tests for macOS",
			inputs: []string{"*_linux.go", "*_other.go"}, steps: script("make lint-macos")},
		{name: "bench", about: "the benchmark's own tests", slots: 4, needs: programs,
			inputs: []string{"tools/bench", "internal/testkit/network", "internal/testkit/probe", ":!*.md"}, steps: g.module("tools/bench")},
		{name: "status", about: "the faults that kvorum status takes long to show, and every release", slots: 4, needs: programs, requires: linux,
			inputs: []string{"internal/admin/diagnosis", "tests/status", "services/node/internal/status/diagnostics.go"},
			steps:  []step{{dirs: []string{"tests/status"}, run: "TestReleaseCheck", flags: "-status.slow"}}},
		{name: "patroni", about: "the manual's database failover, with PostgreSQL, Patroni and HAProxy", slots: 4, needs: programs,
			requires: requirement{root.condition + " && have patroni psql && [ -x /usr/sbin/haproxy ]", root.text + ", postgresql, patroni, python3-etcd and haproxy"},
			inputs:   []string{"docs/use/database-failover.md", "tests/manual/failover_linux_test.go", "services/etcd/http.go"},
			steps:    []step{{dirs: []string{"tests/manual"}, run: "^TestDatabaseFailover$", flags: "-manual.patroni"}}},
		{name: "examples", about: "the conformance suite with the examples in Java and Rust", slots: 4, needs: []string{"programs", "java-example", "rust-example"},
			inputs: []string{"examples/java", "examples/rust", "*/Driver.java", "*/driver.rs", "*/install-examples.sh", ":!*.md"},
			steps:  []step{{dirs: []string{"tests/conformance"}, flags: "-parallel 4"}}},
		{name: "sites", about: "the loss of a site, and a standby on a narrow link", slots: alone, needs: programs, takes: 5 * time.Minute,
			inputs: []string{"tests/sites", "*/standby.go", "internal/core/replica/snapshot.go", "services/node/internal/raftnode/snapshots.go"},
			steps:  []step{{dirs: g.sites}}},
		{name: "fuzz", about: "guided fuzzing of every target", slots: 4, steps: script("sh tests/fuzz.sh")},
		{name: "docs-site", about: "the manual as a site", steps: script("make docs-site")},
		{name: "torture-slow", about: "each slow fault once", slots: alone, requires: faults, steps: script(`sh tests/slow.sh "$KVORUM_TEST_SEED"`)},
		{name: "issuers", about: "logins with the tokens of Kubernetes and of an OIDC provider", slots: 4, needs: programs, mandatory: true,
			requires: requirement{controlPlanePath + " && have kube-apiserver kubectl node npm", "kube-apiserver, kubectl, and Node with npm"},
			steps: []step{
				{script: `npm install --prefix "$TESTRUN_WORK/oidc" --no-audit --no-fund --ignore-scripts oidc-provider@9.17.0`},
				{dirs: []string{"tests/tokens"}, run: "^Test(Kubernetes|OIDCProvider)$", env: controlPlanePath + ` KVORUM_TEST_OIDC_PROVIDER="$TESTRUN_WORK/oidc"`},
			}},
		{name: "kubernetes-storage", about: "Kubernetes' own storage tests against the etcd gateway", slots: alone, needs: programs, takes: 5 * time.Minute,
			inputs: []string{"services/etcd", "tests/kubernetes/storage", "tests/kubernetes/go.mod", ":!*.md"},
			steps:  []step{{module: "tests/kubernetes", dirs: []string{"tests/kubernetes/storage"}, tag: "apiserver", flags: "-parallel 4"}}},
		{name: "kubernetes", about: "the chart on a real control plane", slots: alone, requires: controlPlane, mandatory: true,
			steps: []step{{script: "make test-kubernetes", dirs: []string{"tests/kubernetes/e2e"}}}},
	}
}
