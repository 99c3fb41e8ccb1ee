package transport

import (
	"cmp"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/retry"
)

const (
	rangeInterval   = 5 * time.Second
	longestInterval = 20 * time.Second
	// intervalPerMiB lengthens the interval between retries, for each MiB of the request and of a reply that is known to be
	// large. The extra time is needed because both also cross the links between nodes, and a ping cannot detect a delay there.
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
	// Attempts limits the number of attempts, for callers that repeat the request themselves: see retry.Policy. If it is set,
	// Config.Timeout does not apply.
	Attempts int
	// Interval, unless it is 0, replaces the default delay before the first retry.
	Interval time.Duration
	// Store, unless it is nil, checks the api.HeaderClusterUID of a reply. It returns an error to reject a reply from another
	// store.
	Store func(uid string) *api.Error

	// replyBytes is the size that the reply may have. Page sets it after a request with a smaller reply limit has failed with
	// too_large.
	replyBytes int
	// unnamed omits api.HeaderSender from the request. If a gateway's long poll had that header, a node would attribute the poll
	// to one of the gateway's clients. The node would then not keep compacted events for the gateway.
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

// returnsResults reports whether a request is a write whose reply can be large. If that reply does not fit into the reply to a
// batch, the results are lost, because a repeated write gets only a small stored reply.
func (r *Request) returnsResults() bool {
	return (r.Write && r.Subject == api.SubjectTxn) || r.returnsValues()
}

// returnsValues reports whether a request is a write that also returns values. Such a write is never batched, because the batch's
// reply may have no room for the values.
func (r *Request) returnsValues() bool {
	return r.Write && (r.Values || len(r.Header[api.HeaderPrev]) > 0)
}
