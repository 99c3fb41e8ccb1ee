package transport

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/retry"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// Page is like Do, for a paginated read, whose caller requests the next page if a reply is truncated. Page limits the size of the
// reply to what the connection carries in a few seconds, unless a single element is larger.
func (c *Conn) Page(ctx context.Context, r Request) (*nats.Msg, error) {
	if c.config.Node != nil {
		return c.Do(ctx, r)
	}
	size, header := int(c.pageBytes.Load()), r.Header
	for limit := size; ; limit *= 4 {
		limited := limit < api.MaxAnswerBytes
		r.Header = header
		if limited {
			r.Header = withReplyLimit(header, limit)
		}
		began, busy := time.Now(), c.BusyTime()
		reply, err := c.Do(ctx, r)
		if err == nil {
			page := retry.Page{Bytes: len(reply.Data), Took: time.Since(began), RoundTrip: c.RoundTrip(), Busy: c.BusyTime() > busy}
			c.pageBytes.CompareAndSwap(int64(size), int64(page.NextSize(size)))
		} else if errors.Is(err, context.DeadlineExceeded) && c.BusyTime() > busy {
			c.pageBytes.Store(int64(retry.AfterTimeout(size)))
		}
		if !limited || api.KindOf(err) != api.KindTooLarge || limit >= c.maxPayload() {
			return reply, err
		}
		r.replyBytes = 4 * limit
	}
}

// Poll makes one attempt of a long poll. It fails with api.KindTimeout if the request or its reply is lost.
func (c *Conn) Poll(ctx context.Context, m *nats.Msg, p retry.Poll) (*nats.Msg, error) {
	if p.Second && c.config.Node == nil {
		began := time.Now()
		select {
		case <-c.ping():
			wait.Sleep(ctx, retry.AfterPong(time.Since(began)))
		case <-ctx.Done():
		}
	}
	return c.Page(ctx, Request{Subject: m.Subject, Header: m.Header, Body: m.Data, Slow: true, Wait: p.Wait, Interval: p.Interval, Attempts: 1, unnamed: true})
}
