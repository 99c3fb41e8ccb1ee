#!/bin/sh
# Measures the client packages beside their NATS libraries, and beside an etcd client on etcd.
# tools/bench/results/clients.md describes the method.
#
#   bench.sh install DIRECTORY    installs the packages and the etcd clients there
#   bench.sh run DIRECTORY        needs etcd on the PATH, and Kvorum's programs in KVORUM_BIN
set -eu
usage="usage: bench.sh install|run DIRECTORY"
root=$(cd "$(dirname "$0")/../.." && pwd)
mkdir -p "${2:?$usage}"
dir=$(cd "$2" && pwd)
python=$dir/python/bin/python

install() {
	sh "$root/tests/conformance/install.sh" "$dir" >/dev/null
	"$python" -m pip --quiet --disable-pip-version-check install aetcd==1.0.0
	cd "$dir/npm"
	npm --loglevel error --no-audit --no-fund install etcd3@1.1.2
}

# await LOG COMMAND... repeats a command until it succeeds, and shows the server's log if it never does.
await() {
	log=$1
	shift
	for _ in $(seq 300); do
		"$@" >/dev/null 2>&1 && return
		sleep 0.2
	done
	cat "$log" >&2
	exit 1
}

run() {
	port=${ETCD_PORT:-23790}
	data=$(mktemp -d "$dir/data.XXXXXX")
	servers=
	trap 'kill $servers; wait; rm -rf "$data"' EXIT
	trap 'exit 1' INT TERM
	"${KVORUM_BIN:-$root/bin}/kvorum" dev --nodes=1 --fanouts=0 --client-port=0 --etcd-port=0 --console-port=0 \
		--data-dir="$data/kvorum" >"$data/kvorum.log" 2>&1 &
	servers=$!
	etcd --data-dir "$data/etcd" --listen-client-urls "http://127.0.0.1:$port" --advertise-client-urls "http://127.0.0.1:$port" \
		--listen-peer-urls "http://127.0.0.1:$((port + 1))" >"$data/etcd.log" 2>&1 &
	servers="$servers $!"
	await "$data/kvorum.log" grep -x ready "$data/kvorum.log"
	# The log shows that this etcd has the port, so the benchmark cannot write to another one.
	await "$data/etcd.log" grep "ready to serve client requests" "$data/etcd.log"
	set -- "$(sed -n 's/.*NATS_URL=\([^ ]*\).*/\1/p' "$data/kvorum.log")" "$port" "${ROUNDS:-5}" "${SECONDS_EACH:-1}"
	for language in ${LANGUAGES:-Python TypeScript}; do
		printf '\n## %s\n\n| call | client | calls/s | CPU µs/call | ratio of calls/s |\n|---|---|--:|--:|---|\n' "$language"
		if [ "$language" = Python ]; then
			"$python" "$root/libs/python/bench/bench.py" "$@"
		else
			cp "$root/libs/typescript/bench/bench.mjs" "$dir/npm"
			node "$dir/npm/bench.mjs" "$@"
		fi
	done
}

case $1 in
install | run) "$1" ;;
*) echo "$usage" >&2 && exit 2 ;;
esac
