package roster

// Unreleased is the cluster version of the next release. Its meaning can still change, so no user's data may have it. The state
// machine applies it, but only a node that was linked for tests confirms it to the leader, or opens a data directory that has it.
// It equals Version until a change needs a new version.
const Unreleased = 11

// linkedForTests is set by the linker's flag -X. See NextRelease in tests/harness.
var linkedForTests string

// Supported returns the newest cluster version that this program lets its cluster adopt.
func Supported() uint32 {
	if linkedForTests != "" {
		return Unreleased
	}
	return Version
}
