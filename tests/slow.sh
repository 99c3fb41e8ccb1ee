#!/bin/sh
# Runs the slow faults of tools/torture/README.md, and checks that they find the planted bugs of read
# rounds and of routes. The argument is the seed; 0 draws one. It needs root.
set -eu
cd "$(dirname "$0")/.."
torture="go run ./tools/torture --seed ${1:-0} --time 0 --rate 100"

faults=noisy-burst
for cause in delay loss narrow slow-sync; do
	faults=$faults,$cause-leader,$cause-follower,$cause-all
done
$torture --faults $faults

tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT

# finds BUG FAULTS PATTERN requires that the run with the bug fails, and that its reason matches the pattern.
finds() {
	if $torture --mutant "$1" --faults "$2" --dir "$tmp/$1" >"$tmp/log" 2>&1 || ! grep -Eq "$3" "$tmp/log"; then
		cat "$tmp/log"
		echo "the planted bug $1 was not found"
		exit 1
	fi
	echo "found the planted bug $1"
}
finds read-from-old-round delay-follower,delay-all 'FAILED: (reads and writes|KeyValue calls): stale'
finds late-round-ignored delay-all 'serves no read'
finds foreign-route-kept twin 'FAILED'
