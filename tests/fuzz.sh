#!/bin/sh
# Runs every fuzz target of the repository, or of the files that are the arguments, for FUZZTIME (1s),
# one on each processor at a time. A failing input is left in the package's testdata.
# With QUICK the programs are built as all others are: they do not learn from what
# an input reaches, and the dependencies need not be built once more for that.
#
# Go's fuzzing engine sometimes reports its own deadline as a failure, with
# these words and without an input: that is a target whose time was over.
set -eu
cd "$(dirname "$0")/.."
export FUZZTIME="${FUZZTIME:-1s}"
BIN=$(mktemp -d)
export BIN
trap 'rm -rf "$BIN"' EXIT

guided="-fuzz ."
[ -z "${QUICK:-}" ] || guided=""

[ $# -gt 0 ] || set -- internal libs services tools tests
targets=$(grep -rHo --include='*_test.go' '^func Fuzz[A-Za-z0-9_]*' "$@" |
	sed 's|^\(.*\)/[^/]*:func \(.*\)|\2 \1|' | sort -k 2)
processors=$(getconf _NPROCESSORS_ONLN)
# One program for all targets of a package; linking them leaves processors idle.
echo "$targets" | cut -d ' ' -f 2 | uniq | xargs -n 1 -P "$processors" sh -c '
	mkdir -p "$BIN/$1" && go test -c -vet=off -ldflags "-s -w" $0 -o "$BIN/$1/fuzz.test" "./$1"' "$guided"

echo "$targets" | xargs -n 2 -P "$processors" sh -c '
	cd "$1"
	out=$("$BIN/$1/fuzz.test" -test.run "^$" -test.fuzz "^$0\$" -test.fuzztime "$FUZZTIME" \
		-test.fuzzminimizetime 5s -test.parallel 1 -test.fuzzcachedir "$BIN/$1/corpus" 2>&1) ||
		case "$out" in
		*"Failing input"* | *panic* | *.go:*) failed=1 ;;
		*"context deadline exceeded"*) failed= ;;
		*) failed=1 ;;
		esac
	if [ -n "${failed:-}" ]; then echo "$out"; echo "FAIL  $0  ./$1"; exit 1; fi
	echo "ok  $0  ./$1"'
