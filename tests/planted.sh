#!/bin/sh
# planted.sh SEED BUG FAULTS PATTERN requires that tools/torture fails with a planted bug, and that its
# reason matches the pattern. It needs root.
set -eu
cd "$(dirname "$0")/.."
tmp=$(mktemp -d "${TESTRUN_EVIDENCE:-${TMPDIR:-/tmp}}/planted-XXXXXX")

if go run ./tools/torture --seed "$1" --time 0 --rate 100 --mutant "$2" --faults "$3" --dir "$tmp/run" >"$tmp/log" 2>&1 ||
	! grep -qE "$4" "$tmp/log"; then
	cat "$tmp/log"
	echo "the planted bug $2 was not found; the run is in $tmp"
	exit 1
fi
rm -rf "$tmp"
echo "found the planted bug $2"
