package longpoll

import (
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
)

const (
	// headerStream marks a poll that accepts several pages.
	headerStream = "Kv-Stream"
	// headerAfter names the header with the position after which a page's events begin.
	headerAfter = "Kv-Stream-After"
	// headerNext is the headerAfter of the next page, if there will be one.
	headerNext = "Kv-Stream-Next"
	// pageOverhead is added to a stream's bytes for each page, so that MaxBytes also bounds the number of pages.
	pageOverhead = 256
)

// StreamSender is the node's side of a stream, in which the node answers one poll for events with several pages. The stream ends with
// an error, with an empty page, or once the poll's MaxBytes or WaitMillis are used up. So a slow or dead fan-out costs the node
// little.
type StreamSender struct {
	poll     *kvpb.FeedRequest
	bytes    int64
	deadline time.Time
}

// NewStreamSender returns nil unless the poll's header asks for a stream.
func NewStreamSender(h nats.Header, poll *kvpb.FeedRequest) *StreamSender {
	if h[headerStream] == nil {
		return nil
	}
	return &StreamSender{poll: poll, deadline: time.Now().Add(time.Duration(poll.WaitMillis) * time.Millisecond)}
}

// Next adds the stream's headers to h, the header of a page that has size bytes. It returns the poll that the node should answer
// next, or nil if this page ends the stream.
func (s *StreamSender) Next(h nats.Header, page *kvpb.FeedResponse, size int) *kvpb.FeedRequest {
	h.Set(headerAfter, positionText(s.poll.After))
	s.bytes += int64(size) + pageOverhead
	if len(page.Events) == 0 || s.bytes >= s.poll.MaxBytes || !time.Now().Before(s.deadline) {
		return nil
	}
	if position.From(page.Through) != position.End(page.Revision) {
		return nil // the fan-out is catching up, at its own pace
	}
	h.Set(headerNext, positionText(page.Through))
	s.poll = proto.CloneOf(s.poll)
	s.poll.After = page.Through
	return s.poll
}

func positionText(p *kvpb.Position) string { return position.Clamped(p).String() }
