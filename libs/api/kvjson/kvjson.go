// Package kvjson is the JSON form of Kvorum's messages, as PROTOCOL.md defines
// it. The form is made for people at a shell and is a contract of its own: it is
// neither protobuf's JSON nor derived from the field names of kv.proto. Each
// message's fields are listed once, in the order in which they are written; the
// list serves for reading and for writing.
//
// Reading a request is strict: unknown and repeated fields, null, invalid UTF-8,
// lone surrogates, non-canonical base64, numbers that are not 64-bit integers
// and anything after the value are refused, each with an *api.Error of
// KindBadRequest that names the place as a JSON path. Nothing is replaced or
// rounded silently. Reading an answer is as strict, except that unknown fields
// are skipped, so that a client understands newer servers.
//
// Only the form and the length of a request's lists are checked. What a revision, key or limit may be is for the
// server to say, whatever form the request had.
package kvjson

import (
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/elements"
	"github.com/kvorum/kvorum/libs/shared/ops"
)

// Unmarshal reads the JSON form of m, replacing what m held. It knows every request
// and answer of the contract except the raw ones and the watch service's grants, and
// also KeyValue, LeaseState, User, Role, Event and Error. An empty body is an empty history, sync,
// status, lease list, member list, auth status or auth list request. The error is an *api.Error.
func Unmarshal(data []byte, m proto.Message) error {
	proto.Reset(m)
	if len(data) == 0 && ops.Of(m).Has(ops.EmptyBody) {
		return nil
	}
	r := newReader(data)
	r.lenient = !strings.HasSuffix(string(m.ProtoReflect().Descriptor().Name()), "Request")
	if !r.object(m) || isPart(m) {
		return noForm(m)
	}
	if r.tooMany {
		_ = r.finish()
		return elements.TooMany(m)
	}
	return r.finish()
}

// Marshal returns the JSON form of m, which is one of the messages that Unmarshal
// knows. It fails, with an *api.Error, for other messages and for those that no
// request or answer can be, such as an operation of no kind.
func Marshal(m proto.Message) ([]byte, error) {
	if isPart(m) {
		return nil, noForm(m)
	}
	return marshal(m)
}

// isPart tells whether m exists only in other messages and has no form of its own.
func isPart(m proto.Message) bool {
	switch m.(type) {
	case *kvpb.Compare, *kvpb.RequestOp, *kvpb.ResponseOp, *kvpb.Member, *kvpb.Permission,
		*kvpb.AuthChange, *kvpb.Login, *kvpb.NameOnly, *kvpb.UserRole, *kvpb.RolePermission, *kvpb.Switch,
		*kvpb.Limits, *kvpb.UserLimits, *kvpb.Usage, *kvpb.UserUsage, *kvpb.ConnectionUsage, *kvpb.Throttled:
		return true
	}
	return false
}

func noForm(m proto.Message) error {
	return api.Errorf(api.KindBadRequest, "%T has no JSON form: use protobuf", m)
}

// message goes over the fields of m. It returns false for a message that it does not know.
func (f fields) message(m proto.Message) bool {
	return f.key(m) || f.txn(m) || f.watch(m) || f.lease(m) || f.lock(m) || f.status(m) || f.auth(m) || f.clients(m) || f.backup(m) || f.list(m) || f.versions(m) || f.quota(m) || f.sizes(m) || f.bucket(m)
}
