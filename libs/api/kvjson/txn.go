package kvjson

import (
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// txn goes over the fields of transactions and of what they consist of.
func (f fields) txn(m proto.Message) bool {
	switch m := m.(type) {
	case *kvpb.TxnRequest:
		messages(f, "if", &m.Compare, filled)
		messages(f, "then", &m.Success, filled)
		messages(f, "else", &m.Failure, filled)
		f.bool("dry_run", &m.DryRun, filled)
	case *kvpb.TxnResponse:
		f.bool("succeeded", &m.Succeeded, always)
		f.revision(&m.Revision)
		messages(f, "results", &m.Responses, always)
		f.bool("results_omitted", &m.ResultsOmitted, filled)
	case *kvpb.Compare:
		f.compare(m)
	case *kvpb.RequestOp:
		one(f, "get", m.GetRange(), func(v *kvpb.RangeRequest) { m.Request = &kvpb.RequestOp_Range{Range: v} })
		one(f, "put", m.GetPut(), func(v *kvpb.PutRequest) { m.Request = &kvpb.RequestOp_Put{Put: v} })
		one(f, "delete", m.GetDeleteRange(), func(v *kvpb.DeleteRangeRequest) { m.Request = &kvpb.RequestOp_DeleteRange{DeleteRange: v} })
		one(f, "txn", m.GetTxn(), func(v *kvpb.TxnRequest) { m.Request = &kvpb.RequestOp_Txn{Txn: v} })
		f.hasOne("an operation of a transaction")
	case *kvpb.ResponseOp:
		one(f, "get", m.GetRange(), func(v *kvpb.RangeResponse) { m.Response = &kvpb.ResponseOp_Range{Range: v} })
		one(f, "put", m.GetPut(), func(v *kvpb.PutResponse) { m.Response = &kvpb.ResponseOp_Put{Put: v} })
		one(f, "delete", m.GetDeleteRange(), func(v *kvpb.DeleteRangeResponse) { m.Response = &kvpb.ResponseOp_DeleteRange{DeleteRange: v} })
		one(f, "txn", m.GetTxn(), func(v *kvpb.TxnResponse) { m.Response = &kvpb.ResponseOp_Txn{Txn: v} })
		f.hasOne("a result of a transaction")
	default:
		return false
	}
	return true
}

// revision is the revision of an answer. The results of a transaction have the
// transaction's, which is written once, on top.
func (f fields) revision(n *int64) {
	f.int64("revision", n, f.w != nil && f.w.depth == 1)
}

// one is a field of which an object has one of several. set puts what was read into
// its message.
func one[M any, P pointer[M]](f fields, name string, v P, set func(P)) {
	if message(f, name, &v) {
		set(v)
	}
}

// hasOne refuses to write an object that has none of its fields.
func (f fields) hasOne(what string) {
	if f.w != nil && f.w.b[len(f.w.b)-1] == '{' {
		f.w.fail("%s is empty", what)
	}
}

var (
	comparisons = []string{"=", ">", "<", "!="}
	targets     = []string{
		kvpb.Compare_VERSION: "version",
		kvpb.Compare_CREATE:  "create_revision",
		kvpb.Compare_MOD:     "mod_revision",
		kvpb.Compare_VALUE:   "value",
		kvpb.Compare_LEASE:   "lease",
		kvpb.Compare_LOCK:    "fence",
	}
)

// compare has the range or lock, and the operand under a name that says what it is
// compared with.
func (f fields) compare(m *kvpb.Compare) {
	lock := m.Target == kvpb.Compare_LOCK
	if f.r != nil || !lock {
		f.keys(&m.Key, &m.RangeEnd, always)
	}
	if f.r != nil || lock {
		f.bytes("lock", &m.Key, always)
	}
	if f.w != nil && lock && len(m.RangeEnd) > 0 {
		f.w.fail("a lock comparison cannot have a range")
	}
	enum(f, "op", &m.Result, filled, comparisons)
	for i, name := range targets {
		target, read := kvpb.Compare_Target(i), false
		switch {
		case f.w != nil && m.Target != target:
		case target == kvpb.Compare_VALUE:
			read = f.bytes(name, &m.Value, always)
		case target == kvpb.Compare_LEASE:
			read = f.leaseID(name, &m.Number, always)
		default:
			read = f.int64(name, &m.Number, always)
		}
		if read {
			m.Target = target
		}
	}
	if f.w != nil && (m.Target < 0 || int(m.Target) >= len(targets)) {
		f.w.fail("unknown compare target %d", m.Target)
	}
}
