#!/bin/sh
# Runs the slow faults of tools/torture/README.md, and checks that they find the planted bugs of read
# rounds and of routes. The argument is the seed; 0 draws one. It needs root.
set -eu
cd "$(dirname "$0")/.."
seed=${1:-0}

faults=noisy-burst
for cause in delay loss narrow slow-sync; do
	faults=$faults,$cause-leader,$cause-follower,$cause-all
done
go run ./tools/torture --seed "$seed" --time 0 --rate 100 --faults $faults

finds() { sh tests/planted.sh "$seed" "$@"; }
finds read-from-old-round delay-follower,delay-all 'FAILED: (reads and writes|KeyValue calls): stale'
finds late-round-ignored delay-all 'serves no read'
finds foreign-route-kept twin 'FAILED'
