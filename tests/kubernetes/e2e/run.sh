#!/bin/sh
# What "make test-kubernetes" runs after "make build". Arguments are flags of go test, for example
# make test-kubernetes FLAGS='-v -run TestChart/Guide'
set -eu
cd "$(dirname "$0")"
export GOWORK=off CGO_ENABLED=0 PATH="${KVORUM_CONTROL_PLANE:+$KVORUM_CONTROL_PLANE:}$PATH"
repository=$(cd ../../.. && pwd)

if [ "$(uname)" != Linux ] || [ "$(id -u)" != 0 ]; then
	echo "the test needs root on Linux" >&2 && exit 1
fi
for program in kube-apiserver kube-controller-manager kube-scheduler kubectl helm ip nsenter unshare; do
	command -v $program >/dev/null || { echo "$program is neither on the PATH nor in KVORUM_CONTROL_PLANE: see CONTRIBUTING.md" >&2 && exit 1; }
done

# The node and the command line of lastRelease in upgrade_test.go. The test itself has no network to download modules.
release=4f85c980
if [ ! -x "$repository/bin/releases/$release/kvorum" ]; then
	source=$(mktemp -d)
	trap 'rm -rf "$source"' EXIT
	git -C "$repository" archive $release | tar -x -C "$source"
	go build -C "$source" -trimpath -ldflags='-s -w' -o "$repository/bin/releases/$release/" ./services/node/cmd/kvorum-node ./tools/kvorum
fi

# All processes, interfaces and mounts of the test end with these namespaces.
KVORUM_TEST_KUBERNETES="$repository/bin" go test -exec 'unshare --net --mount --pid --fork --kill-child --mount-proc' -count=1 -timeout 1h "$@" .
