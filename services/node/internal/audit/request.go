package audit

import (
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/usage"
	"github.com/kvorum/kvorum/services/node/internal/routing"
	"github.com/kvorum/kvorum/services/node/wire"
)

// Request is what the logs know about a request.
type Request struct {
	Msg      *nats.Msg
	ReplyTo  string // the reply subject of Msg, or of the batch that contains it
	From     string // the principal of the connection
	Endpoint string // the name of the operation
	Began    time.Time
	Parsed   *wire.Request // nil until it has been parsed
	AddedID  bool          // a relay has chosen its message id, so the client does not know it
	Own      bool          // the node made the request on its own behalf
	Users    *auth.View    // the users and roles at the request's authentication, for the audit log
}

var endpoints = routing.Endpoints()

// fromClient reports whether a client made the request. It is false for a batch, because each part of the batch is logged as a
// request of its own.
func (r *Request) fromClient() bool {
	if r.Parsed != nil {
		if _, batch := r.Parsed.Ask.(*kvpb.Batch); batch {
			return false
		}
	}
	return slices.ContainsFunc(endpoints, func(e natsbus.Endpoint) bool { return e.Name == r.Endpoint })
}

// principal returns who made the request. For a request that came through a gateway, that is the gateway's client.
func (r *Request) principal() string {
	if r.Parsed != nil {
		return r.Parsed.Principal
	}
	return r.From
}

// wait returns how long the request is expected to block: the wait that its client asked for, or the duration of a usage sample.
func (r *Request) wait() time.Duration {
	if r.Parsed == nil {
		return 0
	}
	if _, measures := r.Parsed.Ask.(*kvpb.ClientsRequest); measures {
		return usage.Interval
	}
	return r.Parsed.Wait()
}

// waitsToJoin reports whether the request is a node's attempt to join the cluster, and has failed with a retryable error of kind
// unavailable. That is normal, because nodes join one at a time. A node that waits for a long time logs the reason itself.
func (r *Request) waitsToJoin(kind api.Kind) bool {
	if r.Parsed == nil || kind != api.KindUnavailable {
		return false
	}
	_, adds := r.Parsed.Ask.(*kvpb.MemberAddRequest)
	return adds
}

// id returns a value by which the client can recognize the request: its message id, or else its reply subject.
func (r *Request) id() string {
	if id := r.Msg.Header[api.HeaderMsgID]; !r.AddedID && len(id) == 1 && len(id[0]) <= api.MaxMsgIDBytes {
		return id[0]
	}
	return r.ReplyTo
}

// trace returns the request's trace context, or "" if it has no valid one. Two spellings of the header are checked, because some
// libraries change the case of header names.
func (r *Request) trace() string {
	for _, name := range [...]string{api.HeaderTrace, "Traceparent"} {
		if v := r.Msg.Header[name]; len(v) == 1 && api.IsTrace(v[0]) {
			return v[0]
		}
	}
	return ""
}
