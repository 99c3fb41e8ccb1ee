#!/bin/sh
# Runs the test tiers or phases that are named as arguments: see CONTRIBUTING.md and go doc ./tools/testrun.
set -eu
cd "$(dirname "$0")/.."
# The settings of "make build", so that all tiers but race, and all clones, share compiled packages.
GOFLAGS="$(go env GOFLAGS) -trimpath"
export GOFLAGS CGO_ENABLED=0
# Unlike go run, exec lets the program get the signals on which it ends the tests' processes.
go build -o bin/tools/ ./tools/testrun
exec bin/tools/testrun "$@"
