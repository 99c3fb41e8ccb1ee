#!/bin/sh
# Prints the inputs of a release check that have changed. CI runs the check if there are any.
#
# The working tree is compared with the commit KVORUM_TEST_SINCE, such as the base of a pull request.
# By default, that is the tenth commit before HEAD, so a change stops selecting its check after ten
# more commits. In a clone that lacks the commit, all inputs count as changed.
#
# The inputs are the files that usually break a check, not all that could: make test-release covers the rest.
set -eu
cd "$(dirname "$0")/.."
since=$(git rev-parse --verify --quiet "${KVORUM_TEST_SINCE:-HEAD~10}^{commit}") || since=$(git hash-object -t tree /dev/null)
changed() { git diff --name-only "$since" "$@"; }

case ${1:-} in
packages) changed -- deploy/systemd docs/install/machines.md tests/packages tools/dist ;;
sites) changed -- tools/internal/sites '*/standby.go' libs/core/replica/snapshot.go services/node/internal/raftnode/snapshots.go ;;
macos)
	# Any change of a file for one system can leave its counterpart for the others behind.
	changed -- '*_linux.go' '*_other.go'
	changed -G '^//go:build|(syscall|unix)\.[A-Z]' -- '*.go'
	;;
bench) changed -- tools/bench tools/internal ':!*.md' ;;
status) changed -- internal/programs/diagnosis tests/status services/node/internal/server/diagnostics.go ;;
fuzz) changed -- $(git grep -l '^func Fuzz' -- '*_test.go') ;;
java) changed -- examples/java tests/conformance/drivers/Driver.java tests/conformance/install-examples.sh ':!*.md' ;;
rust) changed -- examples/rust tests/conformance/drivers/driver.rs tests/conformance/install-examples.sh ':!*.md' ;;
*) echo "usage: tests/changed.sh packages|macos|bench|status|sites|fuzz|java|rust" >&2 && exit 2 ;;
esac
