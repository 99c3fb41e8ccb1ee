package kvjson

import (
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// clients reads or writes the fields of the messages about limits and connected clients. It returns false if m is of another
// type.
func (f fields) clients(m proto.Message) bool {
	switch m := m.(type) {
	case *kvpb.Limits:
		f.int64("connections", &m.Connections, filled)
		f.int64("watches", &m.Watches, filled)
		f.int64("leases", &m.Leases, filled)
		f.int64("rate", &m.Rate, filled)
		f.int64("write_rate", &m.WriteRate, filled)
	case *kvpb.UserLimits:
		f.string("user", &m.User, always)
		message(f, "limits", &m.Limits)
	case *kvpb.ClientsRequest:
		f.int64("limit", &m.Limit, filled)
		f.string("user", &m.User, filled)
		f.bool("plain", &m.Plain, filled)
		message(f, "refused", &m.Refused)
	case *kvpb.RootLogin:
		f.bytes("password_hash", &m.PasswordHash, filled)
		f.strings("nkeys", &m.Nkeys, filled)
	case *kvpb.ClientsResponse:
		messages(f, "users", &m.Users, always)
		messages(f, "connections", &m.Connections, always)
		f.strings("unanswered", &m.Unanswered, filled)
	case *kvpb.Usage:
		f.int64("requests", &m.Requests, always)
		f.int64("refusals", &m.Refusals, always)
		f.int64("received_bytes", &m.ReceivedBytes, always)
		f.int64("sent_bytes", &m.SentBytes, always)
		f.int64("watches", &m.Watches, always)
		f.int64("leases", &m.Leases, always)
	case *kvpb.UserUsage:
		f.string("name", &m.Name, always)
		f.int64("connections", &m.Connections, always)
		message(f, "usage", &m.Usage)
		message(f, "limits", &m.Limits)
	case *kvpb.ConnectionUsage:
		f.string("id", &m.Id, always)
		f.string("user", &m.User, always)
		f.string("kind", &m.Kind, always)
		f.string("address", &m.Address, always)
		f.string("name", &m.Name, filled)
		f.string("transport", &m.Transport, filled)
		f.string("refusal", &m.Refusal, filled)
		f.millis("age", &m.AgeMillis, always)
		message(f, "usage", &m.Usage)
	case *kvpb.DisconnectRequest:
		f.string("id", &m.Id, always)
	case *kvpb.DisconnectResponse:
	default:
		return f.gateway(m)
	}
	return true
}

// gateway reads or writes the fields of a gateway's report and of its reply. It returns false if m is of another type.
func (f fields) gateway(m proto.Message) bool {
	switch m := m.(type) {
	case *kvpb.GatewayRequest:
		f.string("id", &m.Id, always)
		f.string("inbox", &m.Inbox, filled)
		messages(f, "users", &m.Users, filled)
		messages(f, "connections", &m.Connections, filled)
		messages(f, "throttled", &m.Throttled, filled)
		f.strings("closed", &m.Closed, filled)
		f.strings("unknown", &m.Unknown, filled)
		message(f, "policy", &m.Policy)
		message(f, "revocations", &m.Revocations)
	case *kvpb.RevocationsPage:
		f.string("digest", &m.Digest, filled)
		f.uint64("offset", &m.Offset, filled)
		f.bytes("data", &m.Data, filled)
	case *kvpb.Throttled:
		f.string("user", &m.User, always)
		f.int64("connections", &m.Connections, filled)
		f.int64("watches", &m.Watches, filled)
	case *kvpb.GatewayResponse:
		f.uint64("auth_revision", &m.AuthRevision, always)
		f.strings("close", &m.Close, filled)
		message(f, "revocations", &m.Revocations)
	default:
		return false
	}
	return true
}
