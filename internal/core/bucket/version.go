package bucket

import (
	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
)

// Supported returns an *api.Error if a command has a field about buckets that the cluster's version lacks.
func Supported(members *command.Roster, c *command.Command) error {
	switch {
	case len(c.GetBucketWrite().GetDuplicateId()) > 0:
		return capability.DuplicateWindows.Require(members, "a write with duplicate_id")
	case c.GetBucketPurge().GetBulk(), c.GetBucketPurge().GetBackground(), c.GetBucketDelete().GetBulk():
		return capability.BulkSteps.Require(members, "a bulk step")
	}
	return nil
}
