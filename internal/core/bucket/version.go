package bucket

import (
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/roster"
)

// Supported returns an *api.Error if a command has a field about buckets that the cluster's version lacks.
func Supported(members *command.Roster, c *command.Command) error {
	switch {
	case len(c.GetBucketWrite().GetDuplicateId()) > 0:
		return roster.Require(members, roster.Version8, "a write with duplicate_id")
	case c.GetBucketPurge().GetBulk(), c.GetBucketPurge().GetBackground(), c.GetBucketDelete().GetBulk():
		return roster.Require(members, roster.Version8, "a bulk step")
	}
	return nil
}
