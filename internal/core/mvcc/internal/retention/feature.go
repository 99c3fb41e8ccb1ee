package retention

import (
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Feature returns the definition of the feature. owner saves and verifies the buckets that own rules.
func Feature(owner Owner) feature.Definition {
	return feature.Definition{
		Owns:       owns,
		Check:      check,
		Replayable: replayable,
		Purges:     purges,
		Backup:     backup{owner},
	}
}

func purges(c *command.Command, _ proto.Message, _ *command.Roster) (feature.Purged, bool) {
	r := c.GetPurge()
	return feature.Purged{Key: r.GetKey(), End: r.GetRangeEnd()}, r != nil
}

func owns(c *command.Command) bool {
	switch c.GetOp().(type) {
	case *command.Command_Retain, *command.Command_Purge, *command.Command_Sweep:
		return true
	}
	return false
}

func replayable(c *command.Command) bool { return c.GetRetain() != nil || c.GetPurge() != nil }

// Require returns an error if the cluster version is too low for retention rules.
func Require(r *command.Roster) error { return capability.Retention.Require(r, "retention") }

func check(c *command.Command) *api.Error {
	switch op := c.Op.(type) {
	case *command.Command_Retain:
		return checkRetain(op.Retain)
	case *command.Command_Purge:
		return feature.CheckKeys(op.Purge.GetKey(), op.Purge.GetRangeEnd())
	}
	return nil
}

func checkRetain(r *kvpb.RetainRequest) *api.Error {
	switch {
	case len(r.GetPrefix()) == 0:
		return api.Errorf(api.KindBadKey, "the prefix is empty")
	case len(r.Prefix) > api.MaxKeyBytes:
		return api.Errorf(api.KindBadKey, "the prefix has %d bytes, more than %d", len(r.Prefix), api.MaxKeyBytes)
	case r.Versions < 0 || r.Versions > api.MaxRetainedVersions:
		return api.Errorf(api.KindBadRequest, "a rule keeps 1 to %d versions, not %d; 0 removes it", api.MaxRetainedVersions, r.Versions)
	case r.ForMillis < 0 || r.ForMillis > api.MaxRetainMillis:
		return api.Errorf(api.KindBadRequest, "an age limit of %d ms is out of range: must be 0 to %d ms", r.ForMillis, int64(api.MaxRetainMillis))
	case r.Versions == 0 && r.ForMillis > 0:
		return api.Errorf(api.KindBadRequest, "an age limit needs a number of versions")
	}
	return nil
}
