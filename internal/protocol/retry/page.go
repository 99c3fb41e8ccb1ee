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
	// pageTime is how long a page should occupy a connection without delay.
	pageTime = 2 * time.Second
)

// FirstSize returns the size of the first page. Far from the server, TCP needs more bytes to find its speed.
func FirstSize(roundTrip time.Duration) int {
	return int(min(FirstPage*(pageTime+8*roundTrip)/pageTime, 3*FirstPage))
}

// AfterTimeout returns the size of pages after one was still on the line when its call ended.
func AfterTimeout(size int) int { return max(size/4, minPage) }

// Page is a page that has arrived.
type Page struct {
	Bytes           int
	Took, RoundTrip time.Duration
	Busy            bool // the connection was busy meanwhile; otherwise the server took the time
}

// NextSize returns the size of the following pages, given the present one.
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

// Poll describes a long poll for a page. It lets package feed use the attempts and pages of the Go
// client through the client's RequestMsgWithContext.
type Poll struct {
	Wait     time.Duration // how long the server may keep the request
	Interval time.Duration // after which it then counts as lost
	Second   bool          // another node has been asked the same, and its page may be on the line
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
