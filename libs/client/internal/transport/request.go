package transport

import (
	"cmp"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/protocol/retry"
	"github.com/kvorum/kvorum/libs/api"
)

const (
	rangeInterval   = 5 * time.Second
	longestInterval = 20 * time.Second
	// intervalPerMiB is added for the size of a request, and of a reply that is known to be large. Both
	// also cross the links between nodes, where a ping does not wait behind them.
	intervalPerMiB = 2 * time.Second
)

// Request is one request, which is repeated unchanged until it is answered.
type Request struct {
	Subject string
	Header  nats.Header // not nil; the call adds to it
	Body    []byte
	Write   bool          // the request has a Nats-Msg-Id, and an unanswered attempt leaves its outcome unknown
	Values  bool          // the write returns values that it reads, replaces or deletes
	Slow    bool          // the reply may be large or slow
	Once    bool          // see retry.Policy
	Wait    time.Duration // see retry.Policy
	// Attempts is for callers that repeat the request themselves: see retry.Policy. Config.Timeout
	// does not apply to them.
	Attempts int
	// Interval, unless it is 0, replaces the first repeat interval.
	Interval time.Duration
	// Store, unless it is nil, can refuse a reply by its api.HeaderClusterUID.
	Store func(uid string) *api.Error

	// replyBytes is the size that the reply may have, once a smaller page has been refused.
	replyBytes int
	// unnamed omits api.HeaderSender. With that header, a node would attribute a gateway's long poll to one of the gateway's
	// clients, and would not keep compacted events for it.
	unnamed bool
}

func (r *Request) policy(recent *pace) retry.Policy {
	first, longest := recent.interval(), retry.Slow
	switch {
	case r.Slow && r.Subject == api.SubjectRange:
		first, longest = rangeInterval, longestInterval
	case r.Slow:
		first, longest = retry.Slow, longestInterval
	}
	transfer := intervalPerMiB * time.Duration(len(r.Body)+r.replyBytes) >> 20
	return retry.Policy{
		Interval: cmp.Or(r.Interval, first) + transfer, Longest: longest + 4*transfer,
		Wait: r.Wait, Once: r.Once, Attempts: r.Attempts,
		Write: r.Write && r.Subject != api.SubjectCompact, // a compaction cannot apply twice
	}
}

// returnsResults reports whether a request is a write whose reply can be large. If that reply does
// not fit into its batch, the results are lost: a repeated write gets only a small stored reply.
func (r *Request) returnsResults() bool {
	return (r.Write && r.Subject == api.SubjectTxn) || r.returnsValues()
}

// returnsValues reports whether a request is a write that also returns values. Such a write is never batched, because the batch's
// reply may have no room for the values.
func (r *Request) returnsValues() bool {
	return r.Write && (r.Values || len(r.Header[api.HeaderPrev]) > 0)
}
