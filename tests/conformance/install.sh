#!/bin/sh
# Builds the client packages, and installs them with their pinned test tools below the directory that
# is the argument. It prints the variables for the tests, as shell commands.
#
# A language whose runtime or registry cannot be had gets no variable, and its tests are skipped.
# Anything else that fails is an error, such as a wrong pin or a package that does not build.
set -eu
mkdir -p "${1:?usage: install.sh DIRECTORY}"
dir=$(cd "$1" && pwd)
cd "$(dirname "$0")/../../libs"
exec 3>&1 >&2

# The packages of the previous release run with today's dependencies.
rm -rf "$dir/released"
release=4f85c980
if git cat-file -e "$release^{commit}"; then
	mkdir -p "$dir/released/$release"
	git archive $release python typescript | tar -x -C "$dir/released/$release"
fi
[ ! -d "$dir/released" ] || echo "export KVORUM_TEST_RELEASED_PACKAGES='$dir/released'" >&3

pip="$dir/python/bin/python -m pip --quiet --disable-pip-version-check"
if python3 -c 'import sys; sys.exit(sys.version_info < (3, 15))' && python3 -m venv --clear "$dir/python" &&
	$pip download --retries 2 --no-deps --dest "$dir/python" nats-py; then
	$pip install --requirement python/requirements-dev.txt
	$pip wheel --no-deps --no-build-isolation --wheel-dir "$dir/python" ./python
	$pip install --no-index "$dir"/python/kvorum-*.whl
	$pip install --no-deps --target "$dir/python/nats-py-2.14" nats-py==2.14.0 # it sends line breaks in headers
	echo "export KVORUM_TEST_PYTHON='$dir/python/bin/python'" >&3
else
	echo "Python 3.15 with venv, or its package registry, is not available"
fi

# The sources are copied, so that the clone gets no node_modules. The directory npm has only the package.
rm -rf "$dir/typescript" "$dir/npm"
cp -R typescript "$dir/typescript"
cd "$dir/typescript"
npm="npm --loglevel error --no-audit --no-fund --prefer-offline"
if node -e 'process.exit(+(parseInt(process.versions.node) < 26))' && $npm view --prefer-online --fetch-retries 1 @nats-io/nats-core version; then
	$npm ci
	$npm pack
	mkdir ../npm
	cd ../npm
	echo '{}' >package.json
	nats=$(node -p 'require("../typescript/package-lock.json").packages["node_modules/@nats-io/nats-core"].version')
	$npm install ../typescript/kvorum-*.tgz "@nats-io/nats-core@$nats" "@nats-io/transport-node@$nats"
	echo 'export * from "kvorum"' | ../typescript/node_modules/.bin/esbuild --bundle --platform=browser --format=esm --outfile=bundle.js
	for released in "$dir"/released/*; do
		[ -d "$released" ] || continue
		ln -s "$dir/typescript/node_modules" "$released/typescript"
		../typescript/node_modules/.bin/tsc --noCheck --project "$released/typescript"
		mkdir "$released/node_modules"
		mv "$released/typescript" "$released/node_modules/kvorum"
	done
	echo "export KVORUM_TEST_NPM_PROJECT='$dir/npm'" >&3
else
	echo "Node 26 with npm, or its package registry, is not available"
fi
