package mvcc

import (
	"cmp"
	"errors"
	"slices"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/bucket"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/query"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Check refuses, with an *api.Error, every command that can be refused without
// looking at the state. A proposer calls it so that such a command never
// reaches the log; Apply calls it again and answers with the same error.
func Check(c *command.Command) error { return CheckWithLimit(c, api.MaxTxnOps) }

// CheckWithLimit is Check with another limit for the operations of a transaction. Apply
// enforces TxnOpsLimit, never the proposer's limit, which may differ between nodes.
func CheckWithLimit(c *command.Command, txnOps int) error {
	return CheckWithin(c, Limits{TxnOps: txnOps, RequestBytes: api.MaxRequestBytes})
}

// Limits are the bounds of a command that nodes can raise.
type Limits struct{ TxnOps, RequestBytes int }

// ceilings are the limits of the newest cluster version.
var ceilings = Limits{TxnOps: api.TxnOpsCeiling, RequestBytes: api.RequestBytesCeiling}

// LimitsOf returns the limits of a cluster version, which Apply enforces.
func LimitsOf(r *command.Roster) Limits {
	if r.GetVersion() < roster.Version5 {
		return Limits{TxnOps: TxnOpsLimit(r), RequestBytes: api.MaxRequestBytes}
	}
	return ceilings
}

// CheckWithin is Check with other limits.
func CheckWithin(c *command.Command, l Limits) error {
	if e := checkWithin(c, l); e != nil {
		return e
	}
	return nil
}

// TxnOpsLimit is the number of operations that a transaction may have in a cluster version.
func TxnOpsLimit(r *command.Roster) int {
	if r.GetVersion() < roster.Version2 {
		return api.MaxTxnOps
	}
	return api.TxnOpsCeiling
}

// CheckRange is Check for a range.
func CheckRange(r *kvpb.RangeRequest) error {
	if e := checkRange(r); e != nil {
		return e
	}
	if r.Folders {
		return query.CheckFolders(r)
	}
	return nil
}

func checkWithin(c *command.Command, l Limits) *api.Error {
	if len(c.GetMsgId()) > api.MaxMsgIDBytes {
		return api.Errorf(api.KindBadRequest, "the message id has %d bytes, more than %d", len(c.MsgId), api.MaxMsgIDBytes)
	}
	if len(c.GetPrincipal()) > principalBytesMax || len(c.GetRequestHash()) > requestHashBytesMax {
		return api.Errorf(api.KindBadRequest, "the principal is over %d bytes or the request hash over %d", principalBytesMax, requestHashBytesMax)
	}
	if c.GetNote() != "" {
		var e *api.Error
		if errors.As(api.CheckNote(c.Note), &e) {
			return e
		}
	}
	var size int
	var err *api.Error
	conditional := false // whether if_revision has a meaning
	switch op := c.GetOp().(type) {
	case *command.Command_Put:
		err, conditional = checkPut(op.Put, &size), true
	case *command.Command_DeleteRange:
		err, conditional = checkDelete(op.DeleteRange, &size), len(op.DeleteRange.GetRangeEnd()) == 0
	case *command.Command_Txn:
		err = checkTxn(op.Txn, l, &size)
	case *command.Command_Compact:
		if op.Compact.GetRevision() < 1 {
			err = api.Errorf(api.KindBadRequest, "compact to revision %d: revisions begin at 1", op.Compact.GetRevision())
		}
	case *command.Command_LeaseGrant:
		err = checkGrant(op.LeaseGrant)
	case *command.Command_LeaseRevoke:
		if op.LeaseRevoke.GetId() == 0 {
			err = errNoLeaseID
		}
	case *command.Command_Expire:
		err = checkExpire(op.Expire, &size)
	case *command.Command_Tick:
		err = checkTick(op.Tick)
	case *command.Command_Auth:
		errors.As(auth.Check(op.Auth), &err)
	case *command.Command_Change:
		if c.MsgId != "" {
			err = api.Errorf(api.KindBadRequest, "a membership change cannot have a message id: it takes effect at most once without one")
		}
	default:
		err = checkFeature(c)
	}
	switch {
	case err != nil:
		return err
	case c.IfRevision != nil && !conditional:
		return api.Errorf(api.KindBadRequest, "if_revision applies only to a put or to the delete of a single key")
	case c.GetIfRevision() < 0:
		return api.Errorf(api.KindBadRequest, "if_revision %d is negative", c.GetIfRevision())
	case size > l.RequestBytes:
		return errRequestTooLarge(size, l)
	}
	return nil
}

var (
	errNoCommand = api.Errorf(api.KindBadRequest, "the command is empty")
	errNoLeaseID = api.Errorf(api.KindBadRequest, "the lease has no id")
)

func errRequestTooLarge(size int, l Limits) *api.Error {
	return api.Errorf(api.KindTooLarge, "keys and values of the request have %d bytes together, more than %d", size, l.RequestBytes)
}

// checkKeys checks a key and, if there is one, the end of its range.
func checkKeys(key, end []byte, size *int) *api.Error {
	*size += len(key) + len(end)
	return feature.CheckKeys(key, end)
}

func checkPut(r *kvpb.PutRequest, size *int) *api.Error {
	*size += len(r.GetValue())
	if err := checkKeys(r.GetKey(), nil, size); err != nil {
		return err
	}
	if err := cmp.Or(checkAddition(r, size), checkOwnTTL(r)); err != nil {
		return err
	}
	if r.IgnoreValue && len(r.Value) > 0 {
		return api.Errorf(api.KindBadRequest, "value and ignore_value are mutually exclusive")
	}
	if r.IgnoreLease && r.Lease != 0 {
		return api.Errorf(api.KindBadRequest, "lease and ignore_lease are mutually exclusive")
	}
	switch {
	case r.TtlMillis == 0:
		return nil
	case r.IgnoreLease:
		return api.Errorf(api.KindBadRequest, "a time to live and ignore_lease are mutually exclusive")
	case r.Lease != 0:
		return api.Errorf(api.KindBadRequest, "a time to live and a lease are mutually exclusive: the lease has its own")
	}
	return checkTTL(r.TtlMillis, api.MinTTLMillis)
}

// checkOwnTTL accepts the combinations of own_ttl and a time to live that a write to a bucket can store.
func checkOwnTTL(r *kvpb.PutRequest) *api.Error {
	switch own := r.OwnTtlMillis; {
	case own == 0:
	case r.IgnoreLease || r.Lease != 0:
		return api.Errorf(api.KindBadRequest, "own_ttl cannot be combined with a lease or ignore_lease")
	case own == bucket.NoExpiry && r.TtlMillis == 0:
	case r.TtlMillis <= 0 || own < r.TtlMillis || own > api.MaxLeaseMillis:
		return api.Errorf(api.KindBadRequest, "own_ttl must be -1 ms without a time to live, or from the put's time to live to %d ms", int64(api.MaxLeaseMillis))
	}
	return nil
}

func checkTTL(millis, least int64) *api.Error {
	if millis < least || millis > api.MaxLeaseMillis {
		return api.Errorf(api.KindBadRequest, "a time to live of %d ms is out of range: must be %d to %d ms", millis, least, int64(api.MaxLeaseMillis))
	}
	return nil
}

func checkGrant(r *kvpb.LeaseGrantRequest) *api.Error {
	if r.GetId() == 0 {
		return errNoLeaseID
	}
	return checkTTL(r.TtlMillis, api.MinLeaseMillis)
}

func checkExpire(r *command.Expire, size *int) *api.Error {
	if (r.GetLease() != 0) == (len(r.GetKeys()) > 0) {
		return api.Errorf(api.KindBadRequest, "an expiry must name either one lease or keys")
	}
	if len(r.Keys) > MaxExpireKeys {
		return api.Errorf(api.KindBadRequest, "an expiry of %d keys, more than %d", len(r.Keys), MaxExpireKeys)
	}
	for _, k := range r.Keys {
		if err := checkKeys(k.GetKey(), nil, size); err != nil {
			return err
		}
	}
	return nil
}

func checkDelete(r *kvpb.DeleteRangeRequest, size *int) *api.Error {
	return checkKeys(r.GetKey(), r.GetRangeEnd(), size)
}

func checkRange(r *kvpb.RangeRequest) *api.Error {
	if err := checkKeys(r.GetKey(), r.GetRangeEnd(), new(int)); err != nil {
		return err
	}
	if kvpb.RangeRequest_SortOrder_name[int32(r.SortOrder)] == "" || kvpb.RangeRequest_SortTarget_name[int32(r.SortTarget)] == "" {
		return api.Errorf(api.KindBadRequest, "unknown sort order %d or target %d", r.SortOrder, r.SortTarget)
	}
	for _, v := range [...]struct {
		name  string
		value int64
	}{
		{"limit", r.Limit}, {"revision", r.Revision}, {"max_bytes", r.MaxBytes}, {"min_revision", r.MinRevision},
		{"min_mod_revision", r.MinModRevision}, {"max_mod_revision", r.MaxModRevision},
		{"min_create_revision", r.MinCreateRevision}, {"max_create_revision", r.MaxCreateRevision},
	} {
		if v.value < 0 {
			return api.Errorf(api.KindBadRequest, "%s %d is negative", v.name, v.value)
		}
	}
	return nil
}

// opsBudget is what a transaction leaves to those nested in it.
type opsBudget struct{ limit, left, depth int }

func checkTxn(r *kvpb.TxnRequest, l Limits, size *int) *api.Error {
	if err := checkOps(r, opsBudget{limit: l.TxnOps, left: l.TxnOps}, size); err != nil {
		return err
	}
	if *size > l.RequestBytes {
		return errRequestTooLarge(*size, l)
	}
	for _, ops := range [...][]*kvpb.RequestOp{r.GetSuccess(), r.GetFailure()} {
		if err := query.CheckDuplicateKeys(ops); err != nil {
			return err
		}
	}
	return nil
}

// checkOps checks a transaction and those inside it, which share what its own
// operations leave of the budget.
func checkOps(r *kvpb.TxnRequest, budget opsBudget, size *int) *api.Error {
	if budget.left -= max(len(r.GetCompare()), len(r.GetSuccess()), len(r.GetFailure())); budget.left < 0 {
		return api.Errorf(api.KindTooManyOps, "the transaction has more than %d operations, nested ones included", budget.limit)
	}
	// Decoders limit their recursion, and every node must be able to decode the entry.
	if budget.depth > api.MaxTxnOps {
		return api.Errorf(api.KindTooManyOps, "transactions are nested more than %d deep", api.MaxTxnOps)
	}
	if budget.depth > 0 && r.GetDryRun() {
		return api.Errorf(api.KindBadRequest, "dry_run applies only to the outermost transaction")
	}
	budget.depth++
	for _, c := range r.GetCompare() {
		if err := checkCompare(c, size); err != nil {
			return err
		}
	}
	for _, ops := range [...][]*kvpb.RequestOp{r.GetSuccess(), r.GetFailure()} {
		for _, op := range ops {
			if err := checkOp(op, budget, size); err != nil {
				return err
			}
		}
	}
	return nil
}

func checkOp(op *kvpb.RequestOp, budget opsBudget, size *int) *api.Error {
	switch op := op.GetRequest().(type) {
	case *kvpb.RequestOp_Range:
		if op.Range.GetFolders() { // it must never enter the log: earlier releases would ignore it
			return api.Errorf(api.KindBadRequest, "a transaction cannot list folders: use %s or %s", api.SubjectList, api.SubjectRange)
		}
		return checkRange(op.Range)
	case *kvpb.RequestOp_Put:
		return checkPut(op.Put, size)
	case *kvpb.RequestOp_DeleteRange:
		return checkDelete(op.DeleteRange, size)
	case *kvpb.RequestOp_Txn:
		return checkOps(op.Txn, budget, size)
	}
	return query.ErrNoOperation
}

func checkCompare(c *kvpb.Compare, size *int) *api.Error {
	*size += len(c.GetValue())
	if err := checkKeys(c.GetKey(), c.GetRangeEnd(), size); err != nil {
		return err
	}
	if kvpb.Compare_Result_name[int32(c.Result)] == "" || kvpb.Compare_Target_name[int32(c.Target)] == "" {
		return api.Errorf(api.KindBadRequest, "unknown comparison %d or target %d", c.Result, c.Target)
	}
	if c.Target == kvpb.Compare_LOCK && (len(c.RangeEnd) > 0 || c.Result != kvpb.Compare_EQUAL && c.Result != kvpb.Compare_NOT_EQUAL) {
		return api.Errorf(api.KindBadRequest, "a lock comparison must use EQUAL or NOT_EQUAL, and cannot have a range")
	}
	return nil
}

// ReadOnly tells whether no branch of a transaction, nested ones included, can
// write. Such a transaction needs no log entry.
func ReadOnly(r *kvpb.TxnRequest) bool {
	for _, ops := range [2][]*kvpb.RequestOp{r.GetSuccess(), r.GetFailure()} {
		for _, op := range ops {
			switch op := op.GetRequest().(type) {
			case *kvpb.RequestOp_Put, *kvpb.RequestOp_DeleteRange:
				return false
			case *kvpb.RequestOp_Txn:
				if !ReadOnly(op.Txn) {
					return false
				}
			}
		}
	}
	return true
}

// Serializable tells whether a transaction that ReadOnly holds for may be answered
// from any state: it reads, and every range of it says so.
func Serializable(r *kvpb.TxnRequest) bool {
	ops := slices.Concat(r.GetSuccess(), r.GetFailure())
	return len(ops) > 0 && !slices.ContainsFunc(ops, func(op *kvpb.RequestOp) bool {
		return !op.GetRange().GetSerializable() && (op.GetTxn() == nil || !Serializable(op.GetTxn()))
	})
}
