#!/bin/sh
# Runs the test tiers that are named as arguments: unit, lint, integration, system and
# race (see CONTRIBUTING.md). Apart from caches, it installs nothing outside its temporary
# directory. Every phase runs even if an earlier one has failed, and the output ends with the
# durations, the skips and the failures.
#
# Two more arguments add the release checks to these tiers: "release" adds all of them, and
# "changed" those for which tests/changed.sh finds a changed input.
#
# Several runs share one summary if KVORUM_TEST_RESULTS names a directory.
set -eu
cd "$(dirname "$0")/.."
tiers=" ${*:?usage: tests/run.sh TIER...} "
for tier; do
	case $tier in
	unit | lint | integration | system | race | release | changed) ;;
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

# A release check that is due is selected like a tier.
for check in packages macos bench status sites fuzz java rust; do
	# If the comparison fails, as it does outside a clone, the check runs.
	if selected release || { selected changed && [ -n "$(sh tests/changed.sh $check || echo unknown)" ]; }; then
		tiers="$tiers$check "
	else
		skip changed "the release check $check: its inputs have not changed; make test-release runs it"
	fi
done

# Every package belongs to one tier, by its path.
go list -e ./... | sed "s|^$(go list -m)|.|" >"$tmp/packages"
system='^./tests/containers|^./tools/torture(/powerfs|/diskerror)?$'
quick='^./tests/(smoke|testseed)$'
unit=$({ grep -Ev "^./tests/|^./tools/internal/sites$|$system" "$tmp/packages"; grep -E "$quick" "$tmp/packages"; } | xargs)
# tests/etcd and tests/packages have phases of their own.
integration=$(grep '^./tests/' "$tmp/packages" | grep -Ev "$system|$quick|^./tests/(etcd|packages)$" | xargs)

# The unit tier shortens or skips some tests. The integration tier repeats the tests of their files.
shortened=$(for p in $unit; do grep -lsE 'testing\.Short|harness\.SmallDisk' "$p"/*_test.go || true; done)
shortened_packages=$(echo "$shortened" | sed 's|/[^/]*$||' | uniq | xargs)
shortened_tests=$(sed -n 's/^func \(Test[A-Za-z0-9_]*\)(.*/\1/p' $shortened | paste -s -d '|' -)

# Many tests wait more than they compute, so more packages run at once than there are cores. go test
# starts packages in the order of their first mention, and the longest ones must not be the last.
phase unit "tests" "KVORUM_TEST_NO_MOUNT=1 \$GOTEST -short -p 4 ./libs/natsbus ./services/watch $unit"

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
				"$KVORUM_TEST_PYTHON" -m ruff $check --no-cache --config pyproject.toml src tests bench ../../tests/conformance/drivers
			done
			"$KVORUM_TEST_PYTHON" -m mypy --strict --cache-dir /dev/null src'
	else
		skip lint "ruff and mypy: need Python 3.11 with venv, and its package registry"
	fi
	if [ -n "${KVORUM_TEST_NPM_PROJECT:-}" ]; then
		# The strict compiler has run when the package was built, in this copy of its sources.
		phase lint "TypeScript: ESLint" "cp tests/conformance/drivers/*.mjs $tmp/clients/typescript && cd $tmp/clients/typescript && npm run lint"
	else
		skip lint "tsc and ESLint: need Node 20 with npm, and its package registry"
	fi
	if selected integration; then
		examples="c"
		! selected java || examples="$examples java"
		! selected rust || examples="$examples rust"
		phase build "examples: $examples" "sh tests/conformance/install-examples.sh $tmp/examples $examples >>$tmp/clients.env"
	fi
fi >"$tmp/installing" 2>&1 &
installing=$!

if selected integration || selected system; then
	tiers="$tiers build "
	export KVORUM_BIN="$tmp/bin" KVORUM_TEST_NATS_SERVER="$tmp/bin/nats-server"
	phase build "programs" "$make build && mkdir $tmp/bin && cp bin/kvorum* $tmp/bin"
	phase build "nats-server" 'go build -ldflags=-w -o "$KVORUM_TEST_NATS_SERVER" github.com/nats-io/nats-server/v2'
fi
if selected system; then
	if docker info >/dev/null 2>&1 && { docker compose version || docker-compose version; } >/dev/null 2>&1; then
		export KVORUM_TEST_CONTAINERS=1
	fi
fi
[ "$(id -u)" != 0 ] || ! have mmdebstrap systemd-nspawn ip || export KVORUM_TEST_PACKAGES=1
linux() { [ "$(uname)" = Linux ]; }

# These phases only compute and have no timeouts that matter. They get the CPU that the others
# leave, and their output follows at the end. With a larger heap, compilers and linters collect less garbage.
{
	niceness=19
	export GOGC=300
	phase lint "format" '
		unformatted=$(gofmt -l internal libs services tools tests)
		[ -z "$unformatted" ] || { echo "run gofmt -w on: $unformatted"; exit 1; }'
	phase lint "vet, each module without the workspace" '
		for module in . tools/apicheck tools/bench tools/dist tests/external tests/kubernetes; do
			(cd $module && GOWORK=off go vet ./...) || status=1
		done
		exit ${status:-0}'
	phase macos "programs and tests compile for macOS" 'GOOS=darwin GOARCH=arm64 go vet ./...'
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

# The fault tests use about half of the CPU. They end before the other tests
# with real processes begin.
{
	if linux; then
		[ "$(id -u)" = 0 ] && have ip iptables && [ -e /dev/fuse ] ||
			skip system "partitions and disk faults in the torture run: need root, ip, iptables and /dev/fuse"
		# A run injects each kind once before it repeats any, and two minutes are enough for about all of these.
		nodes=kill-leader,kill-follower,kill-all,stop-leader,pause-leader,pause-follower,isolate-leader,deaf-leader,combined
		disks=power-all,power-one,flip-state,failing-disk,lost-disk
		services=kill-fanout,kill-gateway,kill-gateways,stop-gateway,pause-gateway
		phase system "torture" "go run ./tools/torture --bin \"\$KVORUM_BIN\" --seed $seed --time 2m --phase 2m --rate 300 \
			--faults $nodes,$disks,$services"
		phase system "torture behind a hub" "go run ./tools/torture --hub --bin \"\$KVORUM_BIN\" --seed $seed --time 20s --rate 200 \
			--faults kill-hub,kill-all-hubs,kill-leader"
	else
		skip system "the torture run and the soak test: need Linux"
	fi
	phase system "containers and fault injection" "\$GOTEST -count=1 -p 1 $(grep -E "$system" "$tmp/packages" | xargs)"
	phase packages "system packages" '$GOTEST -count=1 ./tests/packages'
} >"$tmp/faults" 2>&1 &
faults=$!

phase integration "unit tests at full length" "\$GOTEST -run '^($shortened_tests)\$' $shortened_packages"
phase system "Kubernetes" 'cd tests/kubernetes && GOWORK=off $GOTEST -count=1 .'
phase release "the manual's site" "$make docs-site"
phase status "slow faults in kvorum status" '! [ "$(uname)" = Linux ] || $GOTEST -count=1 -run TestReleaseCheck ./tests/status -status.slow'
phase bench "benchmark tool" 'cd tools/bench && GOWORK=off $GOTEST ./...'
if selected release; then
	phase fuzz "guided fuzzing" "$make fuzz"
else
	phase fuzz "changed fuzz targets" "GODEBUG=fuzzseed=$seed QUICK=1 sh tests/fuzz.sh \$(sh tests/changed.sh fuzz)"
fi
wait $faults $installing
cat "$tmp/faults" "$tmp/installing"
. "$tmp/clients.env"
! linux || phase system "soak" "$make soak TIME=2m SEED=$seed"

# Two sequences of about the same length run side by side. They need -count=1, because Go's test
# cache does not know the programs that these tests start.
{
	phase integration "etcd conformance" '$GOTEST -count=1 ./tests/etcd'
	phase integration "etcd conformance of a gateway in a node" '$GOTEST -count=1 -run TestConformance ./tests/etcd -inside'
	# One test for each kind of request and of recovery; all of them would take minutes longer.
	phase integration "real processes with users enabled" 'KVORUM_TEST_USERS=1 $GOTEST -count=1 -parallel 4 ./tests/cluster -run \
		"^Test(Story|BadInput|Forms|Discovery|Batch|MsgID|Feed|Lease|KeyTTL|LockStory|Election|MoveLeader|GracefulStop|FanoutTakeover|\
SnapshotToFollower|AllKilledAtOnce|GrowFromOne|LostDisk|DamagedWhileRunning|BackupUnderWrites|Restore)\$"'
	phase integration "browser" 'cd tests/external && GOWORK=off $GOTEST -count=1 -p 1 ./...'
} >"$tmp/beside" 2>&1 &
phase integration "real processes" "\$GOTEST -count=1 -parallel 4 ./tests/cluster ./tests/upgrade $integration"
wait
cat "$tmp/beside" "$tmp/computing"
if linux && have gcc; then
	phase race "race detector" "$make race SEED=$((seed + 1))"
else
	skip race "the race detector: needs Linux and gcc"
fi

if linux && [ "$(id -u)" = 0 ] && have ip iptables && [ -e /dev/fuse ] && [ -e /dev/net/tun ]; then
	phase release "torture with slow faults" "$make torture-slow SEED=$seed"
else
	skip release "torture with slow faults: needs Linux, root, ip, iptables, /dev/fuse and /dev/net/tun"
fi

if linux && [ "$(id -u)" = 0 ] &&
	(PATH="${KVORUM_CONTROL_PLANE:+$KVORUM_CONTROL_PLANE:}$PATH" && have ip nsenter unshare kube-apiserver kube-controller-manager kube-scheduler kubectl helm); then
	phase release "the chart on a real control plane" "$make test-kubernetes"
else
	skip release "the chart on a real control plane: needs Linux, root, ip, helm, kubectl, kube-apiserver, kube-controller-manager and kube-scheduler"
fi

phase sites "a standby at a distant site" '$GOTEST -count=1 ./tools/internal/sites'

printf '\n== summary\n'
cat "$results/durations" "$results/skipped" "$results/failed"
# The messages of failed tests come last, because a truncated log keeps its end.
"$tmp/testreport" "$results/tests"
[ ! -s "$results/failed" ] || exit 1
echo "PASSED"
