package mvcc

import (
	"cmp"

	"github.com/kvorum/kvorum/internal/core/bucket"
	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/query"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Supported returns an *api.Error if a command that has passed Check has a field that the cluster version lacks. A proposer must
// call it, because an older node stops at such a command, or applies it differently.
func Supported(members *command.Roster, c *command.Command) error {
	return cmp.Or(RequireVersion7(members, c), bucket.Supported(members, c), requireVersion10(members, c))
}

func requireVersion10(members *command.Roster, c *command.Command) error {
	switch {
	case !capability.Additions.In(members) && anyPut(c, func(r *kvpb.PutRequest) bool { return r.Add != nil }):
		return capability.Additions.Require(members, "an addition")
	case !capability.OwnTTLInPuts.In(members) && anyPut(c, func(r *kvpb.PutRequest) bool { return r.OwnTtlMillis != 0 }):
		return capability.OwnTTLInPuts.Require(members, `a put with own_ttl, which keeps "Nats-TTL: never",`)
	}
	return nil
}

// anyPut reports whether fn is true for a command that is a put, or for a put in any branch of a transaction.
func anyPut(c *command.Command, fn func(*kvpb.PutRequest) bool) bool {
	if r := c.GetPut(); r != nil {
		return fn(r)
	}
	return query.AnyOp(c.GetTxn(), func(op *kvpb.RequestOp) bool { return op.GetPut() != nil && fn(op.GetPut()) })
}
