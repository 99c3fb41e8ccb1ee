package svc

import "cmp"

// release is the version of this source. tools/tidy checks the copies that the chart, the image's
// label and the changelog need.
const release = "0.11.0"

// Version replaces the release's number in a build with
// -ldflags "-X github.com/kvorum/kvorum/internal/svc.Version=...".
// Programs print ProgramVersion.
var Version = "dev"

// ProgramVersion returns the version of this program: the Version that its build has set, or else the release's number.
func ProgramVersion() string {
	if Version == "dev" {
		return release
	}
	return cmp.Or(Version, release)
}
