package mvcc

import (
	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/query"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// RequireVersion7 returns an *api.Error if a command that has passed Check needs cluster version 7, and the
// cluster has an older one. A proposer must call it, because older programs would apply such a command
// differently: they ignore its new fields, and refuse a put and a delete of the same key.
func RequireVersion7(members *command.Roster, c *command.Command) error {
	if capability.OwnedPuts.In(members) {
		return nil
	}
	txn := c.GetTxn()
	switch {
	case anyPut(c, (*kvpb.PutRequest).GetBucketOwned):
		return capability.OwnedPuts.Require(members, "a put with bucket_owned")
	case txn.GetDryRun():
		return capability.DryRuns.Require(members, "a dry run")
	case query.MayRewrite(txn):
		return capability.PutAndDelete.Require(members, "a transaction that puts and deletes the same key")
	}
	return nil
}
