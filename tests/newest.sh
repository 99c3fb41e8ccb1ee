#!/bin/sh
# Tests the newest versions of the dependencies whose internals Kvorum uses, because users can select
# them. It upgrades a temporary copy of the working tree. Every phase runs even if an earlier one has failed.
set -eu
cd "$(dirname "$0")/.."
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
trap 'exit 1' INT TERM
mkdir "$tmp/kvorum"
tar -c -f "$tmp/tree.tar" --exclude=./bin --exclude=./data --exclude=./dist --exclude=node_modules .
tar -x -o -f "$tmp/tree.tar" -C "$tmp/kvorum"
cd "$tmp/kvorum"

GOFLAGS="$(go env GOFLAGS) -trimpath"
export GOFLAGS CGO_ENABLED=0 GOWORK=off GOTOOLCHAIN=auto KVORUM_TEST_SEED="${KVORUM_TEST_SEED:-1}"
nats=github.com/nats-io/nats-server/v2
badger=github.com/dgraph-io/badger/v4
raft=go.etcd.io/raft/v3
grpc=google.golang.org/grpc
natsgo=github.com/nats-io/nats.go
GOTOOLCHAIN=$(go list -m -f '{{.Version}}' toolchain@latest)
go get $nats@latest $badger@latest $raft@latest $grpc@latest $natsgo@latest
go mod tidy

sed 's/^nats-py==.*/'"$(grep -o 'nats-py>=[^"]*' libs/python/pyproject.toml)"'/' libs/python/requirements-dev.txt >"$tmp/requirements"
mv "$tmp/requirements" libs/python/requirements-dev.txt
# npm update would keep an older release if the newest asks for a newer Node.
(cd libs/typescript && npm install --loglevel error --no-audit --no-fund --prefer-online --package-lock-only \
	@nats-io/nats-core@latest @nats-io/transport-node@latest)
sh tests/conformance/install.sh "$tmp/clients" >"$tmp/clients.env"
. "$tmp/clients.env"
: "${KVORUM_TEST_PYTHON:?nats-py could not be installed}" "${KVORUM_TEST_NPM_PROJECT:?nats.js could not be installed}"

versions=$(
	go env GOVERSION
	go list -m $nats $badger $raft $grpc $natsgo
	"$KVORUM_TEST_PYTHON" -m pip freeze | grep '^nats-py='
	cd "$KVORUM_TEST_NPM_PROJECT" && npm ls --parseable --long @nats-io/nats-core | sed -n 's/.*:@/@/p'
)
printf '\n== versions\n%s\n' "$versions"

export KVORUM_BIN="$PWD/bin"
make --no-print-directory build
go build -ldflags=-w -o bin/nats-server $nats

failed=""
# phase NAME ARGUMENTS... runs go test.
phase() {
	name=$1
	shift
	printf '\n== %s\n' "$name"
	${GOTEST:-go test} -count=1 -vet=off -timeout 30m "$@" || failed="$failed
FAILED $name"
}
phase "nats-server" ./internal/natsbus/... ./services/natskv/...
phase "nats-server in real processes" -parallel 4 ./tests/smoke ./tests/hub/... ./tests/natskv
phase "grpc-go" ./services/etcd/...
phase "nats.go" -parallel 4 ./libs/client/... ./tests/client
phase "Badger" -short ./internal/badgerstore/...
phase "raft" -short ./internal/core/replica/... ./internal/testkit/sim/...
phase "nats-py and nats.js" -parallel 4 -run '^Test(PythonPackage|TypeScriptPackage|Scenarios)$' ./tests/conformance

printf '\n== summary\n%s%s\n' "$versions" "$failed"
[ -z "$failed" ] || exit 1
echo PASSED
