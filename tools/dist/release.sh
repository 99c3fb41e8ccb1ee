#!/bin/sh
# What "make release" runs: release.sh TAG IMAGE. It replaces dist/ with the files of a release, and
# publishes nothing. To those of "make dist" it adds a bill of materials for each archive, and the
# chart with IMAGE as its default. It needs Python, npm, Helm and Syft.
set -eu
cd "$(dirname "$0")/../.."
fail() { echo "release: $*" >&2 && exit 1; }
tag=${1:-} image=${2:-}

version=$(sed -n 's/^const release = "\(.*\)"$/\1/p' internal/svc/version.go)
[ "$tag" = "v$version" ] || fail "TAG is \"$tag\", but internal/svc/version.go requires v$version"
case $image in "" | *[!A-Za-z0-9._:/@-]*) fail "IMAGE is \"$image\", but must be a name such as registry.example.com/kvorum:$tag" ;; esac
[ "$(grep -m 1 '^## ' CHANGELOG.md)" = "## $version" ] || fail "CHANGELOG.md does not begin with the section $version"
for program in helm syft; do command -v $program >/dev/null || fail "$program is not installed"; done
make --no-print-directory notices
[ -z "$(git status --porcelain)" ] || fail "commit these changes first: $(git status --porcelain)"

rm -rf dist
make --no-print-directory dist
cd dist
for client in "kvorum-$version"-*.whl "kvorum-$version.tgz"; do
	[ -e "$client" ] || fail "make dist has skipped $client"
done
for archive in *.tar.gz; do
	SYFT_CHECK_FOR_APP_UPDATE=false syft scan --quiet "file:$archive" --source-name kvorum --source-version "$version" \
		--output "spdx-json=${archive%.tar.gz}.spdx.json"
done

tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
cp -R ../deploy/kubernetes/chart "$tmp"
sed "s|^image: .*|image: $image|" ../deploy/kubernetes/chart/values.yaml >"$tmp/chart/values.yaml"
helm template "$tmp/chart" | grep -qF "$image" || fail "the chart does not use $image"
helm package "$tmp/chart" --destination "$tmp" >/dev/null
# Helm's own name for the file is that of the TypeScript package.
mv "$tmp/kvorum-$version.tgz" "kvorum-chart-$version.tgz"

sha256sum kvorum* >SHA256SUMS
