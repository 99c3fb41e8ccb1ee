#!/bin/sh
# Measures which statements the tests reach, in their own process and in the programs that they start.
# The arguments are those of tests/run.sh. The report is written even if a test fails.
set -eu
cd "$(dirname "$0")/.."
report=bin/cover
export KVORUM_TEST_COVER="$PWD/$report/counters"
rm -rf $report
mkdir -p "$KVORUM_TEST_COVER"
sh tests/run.sh "$@" || status=$?

go tool covdata textfmt -i "$KVORUM_TEST_COVER" -o $report/all
grep -v -e '\.pb\.go:' -e /testkit/ $report/all >$report/profile
rm -r "$KVORUM_TEST_COVER" $report/all
go tool cover -func $report/profile -o $report/functions.txt
go tool cover -html $report/profile -o $report/index.html
echo "$(awk 'END { print $NF }' $report/functions.txt) of the statements are reached: see $report/index.html and $report/functions.txt"
exit "${status:-0}"
