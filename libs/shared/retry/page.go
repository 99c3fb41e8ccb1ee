package retry

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/libs/api"
)

const (
	// FirstPage is the size of pages, in bytes, on a connection whose speed is unknown.
	FirstPage = 512 << 10
	minPage   = 32 << 10
	// pageTime is how long the transfer of a page should take on a connection without latency.
	pageTime = 2 * time.Second
)

// FirstSize returns the size of the first page. It is larger for a distant server, because TCP then needs more bytes to reach
// full speed.
func FirstSize(roundTrip time.Duration) int {
	return int(min(FirstPage*(pageTime+8*roundTrip)/pageTime, 3*FirstPage))
}

// AfterTimeout returns the new page size after a call has timed out while its page was still being transferred.
func AfterTimeout(size int) int { return max(size/4, minPage) }

// Page describes the transfer of a page that has arrived.
type Page struct {
	Bytes           int
	Took, RoundTrip time.Duration
	Busy            bool // the connection was busy meanwhile; otherwise the delay was the server's
}

// NextSize returns the size of the following pages, given the current size.
func (p Page) NextSize(size int) int {
	if p.Bytes < size/4 {
		return size
	}
	fits := float64(p.Bytes) * float64(pageTime+8*p.RoundTrip) / float64(max(p.Took, 1))
	next := int(min(max(fits, minPage), api.MaxAnswerBytes))
	if p.Busy {
		return next
	}
	return max(next, size)
}

// Poll describes a long poll for a page of events. Package feed passes a Poll in the context of the Go client's
// RequestMsgWithContext, so that the client applies its retries and page sizes to that request.
type Poll struct {
	Wait     time.Duration // how long the server may keep the request
	Interval time.Duration // how long after Wait the request counts as lost
	Second   bool          // the same poll was sent to another node, whose page may be in transit
}

type pollKey struct{}

// WithPoll returns a context whose requests are long polls.
func WithPoll(ctx context.Context, p Poll) context.Context {
	return context.WithValue(ctx, pollKey{}, p)
}

// PollOf returns what WithPoll was given.
func PollOf(ctx context.Context) (Poll, bool) {
	p, ok := ctx.Value(pollKey{}).(Poll)
	return p, ok
}
