#!/bin/sh
# Runs the test tiers that are named as arguments: unit, lint, integration, system and
# race (see CONTRIBUTING.md). It installs nothing outside its temporary directory. Every
# phase runs even if an earlier one has failed, and the output ends with the durations, the
# skips and the failures.
#
# Several runs share one summary if KVORUM_TEST_RESULTS names a directory.
set -eu
cd "$(dirname "$0")/.."
tiers=" ${*:?usage: tests/run.sh TIER...} "
for tier; do
	case $tier in
	unit | lint | integration | system | race) ;;
	*) echo "unknown tier: $tier" && exit 2 ;;
	esac
done
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
results=${KVORUM_TEST_RESULTS:-$tmp}
touch "$results/durations" "$results/skipped" "$results/failed"
started=$(date +%s)

# The seeds are fixed, so that the result depends on the commit and not on chance.
export KVORUM_TEST_SEED="${KVORUM_TEST_SEED:-1}"
seed=$KVORUM_TEST_SEED
# The settings of "make build", so that all tiers but race, and all clones, share compiled packages.
GOFLAGS="$(go env GOFLAGS) -trimpath"
export GOFLAGS CGO_ENABLED=0
# These packages start servers, which a busy machine can stall past their timeouts. Torture gets no rerun.
export KVORUM_TEST_RERUN="^$(go list -m)/(tests/[a-z]+(/clients)?$|tools/(kvorum|bench)|services/)"
go build -o "$tmp/testreport" ./tools/testreport
# The timeout ends a test that hangs, and leaves room for a busy machine. The lint tier runs vet.
export GOTEST="$tmp/testreport $results/tests -timeout 30m -vet=off"
make="make --no-print-directory"

selected() { case $tiers in *" $1 "*) ;; *) return 1 ;; esac; }
have() { for program; do command -v "$program" >/dev/null || return 1; done; }

# skip TIER REASON records what cannot run here. Skips of Go tests are recorded by GOTEST.
skip() { ! selected "$1" || echo "SKIPPED $2" >>"$results/skipped"; }

# phase TIER NAME SCRIPT runs the script if the tier is selected.
niceness=0
phase() {
	selected "$1" || return 0
	began=$(date +%s)
	log=$(mktemp "$tmp/log.XXXXXX")
	printf '\n== %s: %s (after %d s)\n' "$1" "$2" $((began - started))
	{ nice -n $niceness sh -euc "$3" 2>&1 && touch "$log.ok"; times >"$log.cpu"; } | tee "$log"
	cpu=$(awk -F '[ms ]+' 'NR == 2 { printf "%d", 60 * ($1 + $3) + $2 + $4 }' "$log.cpu")
	printf '%5d s %5d s CPU  %s: %s\n' $(($(date +%s) - began)) "$cpu" "$1" "$2" >>"$results/durations"
	[ -e "$log.ok" ] || printf 'FAILED %s: %s\n%s\n' "$1" "$2" "$(grep -v '^ok ' "$log" | tail -n 15 | sed 's/^/    /')" >>"$results/failed"
}

# Every package belongs to one tier, by its path.
go list -e ./... | sed "s|^$(go list -m)|.|" >"$tmp/packages"
system='^./tests/(containers|packages)|^./tools/torture(/powerfs|/diskerror)?$'
quick='^./tests/(smoke|testseed)$'
unit=$({ grep -Ev "^./tests/|$system" "$tmp/packages"; grep -E "$quick" "$tmp/packages"; } | xargs)
integration=$(grep '^./tests/' "$tmp/packages" | grep -Ev "$system|$quick" | xargs)
# The unit tier runs only part of these packages' tests.
shortened=$(for p in $unit; do ! grep -qsE 'testing\.Short|harness\.SmallDisk' "$p"/*_test.go || echo "$p"; done | xargs)

# Many tests wait more than they compute, so more packages run at once than there are cores.
phase unit "tests" "KVORUM_TEST_NO_MOUNT=1 \$GOTEST -short -p 4 $unit"

# Installing the client packages mostly downloads, so it runs beside the other phases. The variables
# in clients.env say which packages are there.
touch "$tmp/clients.env"
if selected lint || selected integration; then
	tiers="$tiers build "
	phase build "client packages" "sh tests/conformance/install.sh $tmp/clients >$tmp/clients.env"
	. "$tmp/clients.env"
	if [ -n "${KVORUM_TEST_PYTHON:-}" ]; then
		phase lint "Python: ruff and mypy" '
			cd libs/python
			for check in check "format --check"; do
				"$KVORUM_TEST_PYTHON" -m ruff $check --no-cache --config pyproject.toml src tests ../../tests/conformance/drivers
			done
			"$KVORUM_TEST_PYTHON" -m mypy --strict --cache-dir /dev/null src'
	else
		skip lint "ruff and mypy: need Python 3.11 with venv, and its package registry"
	fi
	if [ -n "${KVORUM_TEST_NPM_PROJECT:-}" ]; then
		# The strict compiler has run when the package was built, in this copy of its sources.
		phase lint "TypeScript: ESLint" "cp tests/conformance/drivers/node.mjs $tmp/clients/typescript && cd $tmp/clients/typescript && npm run lint"
	else
		skip lint "tsc and ESLint: need Node 20 with npm, and its package registry"
	fi
fi >"$tmp/installing" 2>&1 &
installing=$!

if selected integration || selected system; then
	tiers="$tiers build "
	export KVORUM_BIN="$tmp/bin" KVORUM_TEST_NATS_SERVER="$tmp/bin/nats-server"
	phase build "programs" "$make build && mkdir $tmp/bin && cp bin/kvorum* $tmp/bin"
	phase build "nats-server" 'go build -o "$KVORUM_TEST_NATS_SERVER" github.com/nats-io/nats-server/v2'
fi
if selected system; then
	if docker info >/dev/null 2>&1 && { docker compose version || docker-compose version; } >/dev/null 2>&1; then
		export KVORUM_TEST_CONTAINERS=1
	fi
	[ "$(id -u)" != 0 ] || ! have mmdebstrap systemd-nspawn ip || export KVORUM_TEST_PACKAGES=1
fi
linux() { [ "$(uname)" = Linux ]; }

# These phases only compute and have no timeouts that matter. They get the CPU that the others
# leave, and their output follows at the end.
{
	niceness=19
	phase lint "format" '
		unformatted=$(gofmt -l internal libs services tools tests)
		[ -z "$unformatted" ] || { echo "run gofmt -w on: $unformatted"; exit 1; }'
	phase lint "vet, each module without the workspace" '
		for module in . tools/apicheck tools/bench tools/dist tests/external tests/kubernetes; do
			(cd $module && GOWORK=off go vet ./...) || status=1
		done
		exit ${status:-0}'
	phase lint "programs and tests compile for macOS" 'GOOS=darwin GOARCH=arm64 go vet ./...'
	if [ "$(git rev-parse --is-shallow-repository 2>/dev/null)" = false ]; then
		phase lint "golangci-lint" "$make lint"
		phase lint "API compatibility" "$make api"
	else
		skip lint "golangci-lint and the API check: need a clone with its whole history"
	fi
	phase lint "rules of the repository" "$make tidy"
	have protoc protoc-gen-go || skip lint "the check of generated code: needs protoc 3.21.12 and protoc-gen-go v1.36.12"
	phase integration "simulation" "go run ./tools/sim --seed $seed --runs 120 --time 60"
	phase integration "planted bugs" "$make mutants"
	phase integration "API checker" 'cd tools/apicheck && GOWORK=off $GOTEST ./...'
	phase integration "release builder" 'cd tools/dist && GOWORK=off $GOTEST ./...'
	! linux || ! have gcc || phase race "compilation" "$make race-compile"
} >"$tmp/computing" 2>&1 &

# These phases mostly wait. They end before the other tests with real processes begin.
{
	if linux; then
		[ "$(id -u)" = 0 ] && have ip iptables && [ -e /dev/fuse ] ||
			skip system "partitions and disk faults in the torture run: need root, ip, iptables and /dev/fuse"
		phase system "torture" "go run ./tools/torture --bin \"\$KVORUM_BIN\" --seed $seed --time 60s --phase 60s --rate 300 \
			--faults kill-leader,kill-all,pause-leader,isolate-leader,deaf-leader,power-all,power-one,flip-state,failing-disk,lost-disk,kill-fanout,combined"
		phase system "torture behind a hub" "go run ./tools/torture --hub --bin \"\$KVORUM_BIN\" --seed $seed --time 20s --rate 200 \
			--faults kill-hub,kill-all-hubs,kill-leader"
	fi
	phase system "containers, packages and fault injection" "\$GOTEST -count=1 -p 1 $(grep -E "$system" "$tmp/packages" | xargs)"
} >"$tmp/waiting" 2>&1 &
waiting=$!

phase integration "unit tests at full length" "\$GOTEST $shortened"
phase integration "fuzzing" "GODEBUG=fuzzseed=$seed QUICK=1 sh tests/fuzz.sh"
phase integration "benchmark tool" 'cd tools/bench && GOWORK=off $GOTEST ./...'
phase system "Kubernetes" 'cd tests/kubernetes && GOWORK=off $GOTEST -count=1 .'
wait $waiting $installing
cat "$tmp/waiting" "$tmp/installing"
. "$tmp/clients.env"

# -count=1, because Go's test cache does not know the programs that these tests start.
phase integration "real processes" "\$GOTEST -count=1 -parallel 4 $integration"
phase integration "browser" 'cd tests/external && GOWORK=off $GOTEST -count=1 ./...'
# One test for each kind of request and of recovery; all of them would take minutes longer.
phase integration "real processes with users enabled" 'KVORUM_TEST_USERS=1 $GOTEST -count=1 -parallel 4 ./tests/cluster -run \
	"^Test(Story|BadInput|Forms|Discovery|Batch|MsgID|Feed|Lease|KeyTTL|LockStory|Election|MoveLeader|GracefulStop|FanoutTakeover|\
SnapshotToFollower|AllKilledAtOnce|GrowFromOne|LostDisk|DamagedWhileRunning|BackupUnderWrites|Restore)\$"'
phase integration "etcd conformance of a gateway in a node" '$GOTEST -count=1 -run TestConformance ./tests/etcd -inside'
if linux; then
	phase integration "faults of gateways, alone and in the nodes" "go run ./tools/torture --bin \"\$KVORUM_BIN\" --seed $seed --time 70s --rate 300 --disk host \
		--faults kill-gateway,kill-gateways,stop-gateway,pause-gateway,kill-leader,stop-leader,pause-leader,kill-follower,pause-follower,kill-all"
else
	skip integration "faults of gateways: need Linux"
fi

if linux; then
	phase system "soak" "$make soak TIME=2m SEED=$seed"
else
	skip system "the torture run and the soak test: need Linux"
fi
wait
cat "$tmp/computing"
if linux && have gcc; then
	phase race "race detector" "$make race SEED=$((seed + 1))"
else
	skip race "the race detector: needs Linux and gcc"
fi

printf '\n== summary\n'
cat "$results/durations" "$results/skipped"
"$tmp/testreport" "$results/tests"
cat "$results/failed"
[ ! -s "$results/failed" ] || exit 1
echo "PASSED"
