package mvcc

import (
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/conflict"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/query"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// RequireVersion7 returns an *api.Error if a command that has passed Check needs cluster version 7, and the
// cluster has an older one. A proposer must call it, because older programs would apply such a command
// differently: they ignore its new fields, and refuse a put and a delete of the same key.
func RequireVersion7(members *command.Roster, c *command.Command) error {
	if members.GetVersion() >= roster.Version7 {
		return nil
	}
	txn := c.GetTxn()
	switch {
	case c.GetPut().GetBucketOwned(), query.AnyOp(txn, func(op *kvpb.RequestOp) bool { return op.GetPut().GetBucketOwned() }):
		return roster.Require(members, roster.Version7, "a put with bucket_owned")
	case txn.GetDryRun():
		return roster.Require(members, roster.Version7, "a dry run")
	case conflict.MayRewrite(txn):
		return roster.Require(members, roster.Version7, "a transaction that puts and deletes the same key")
	}
	return nil
}
