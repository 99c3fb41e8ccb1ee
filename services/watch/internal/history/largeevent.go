package history

import (
	"bytes"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/watch/internal/follow"
)

// largeEventCache keeps the last page from a node whose only event exceeded the requested size. The client that asked for the
// page is refused, and asks again with a higher limit. Without the cache, the event would be fetched for each of those requests
// and their retries. That can keep a slow route too busy to deliver any answer in time.
type largeEventCache struct {
	mu      sync.Mutex
	request *kvpb.FeedRequest
	page    *kvpb.FeedResponse // nil once it has expired
	expiry  *time.Timer
}

// get returns the cached page if its request equals r apart from the size limit, and otherwise nil.
func (c *largeEventCache) get(r *kvpb.FeedRequest) *kvpb.FeedResponse {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.page == nil || !proto.Equal(c.request.After, r.After) || c.request.PrevKv != r.PrevKv ||
		!bytes.Equal(c.request.Key, r.Key) || !bytes.Equal(c.request.RangeEnd, r.RangeEnd) {
		return nil
	}
	return c.page
}

// offer keeps a page for follow.TimeoutMax if its only event exceeds the requested size.
func (c *largeEventCache) offer(r *kvpb.FeedRequest, page *kvpb.FeedResponse) {
	if len(page.Events) != 1 || int64(proto.Size(page.Events[0])) <= r.MaxBytes {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.request, c.page = r, page
	if c.expiry != nil {
		c.expiry.Stop()
	}
	c.expiry = time.AfterFunc(follow.TimeoutMax, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.page = nil
	})
}
