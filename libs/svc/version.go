package svc

import "cmp"

// release is the version of this source. tools/tidy checks the copies that the chart, the image's
// label and the changelog need.
const release = "0.9.0"

// Version replaces the release's number in a build with
// -ldflags "-X github.com/kvorum/kvorum/libs/svc.Version=...".
// Programs print ProgramVersion.
var Version = "dev"

// ProgramVersion is the version of this program: what its build said, or else the release's number.
func ProgramVersion() string {
	if Version == "dev" {
		return release
	}
	return cmp.Or(Version, release)
}
