// Package largepage lets a follower of the feed take large pages from its own node instead of the leader.
// The log has carried their values across the link between the two already.
package largepage

import (
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Header with the value "true" asks a node to leave the events out of a large page. It does not
// begin with "Kv-", so nodes of earlier releases ignore it.
const Header = "Kvorum-Small-Pages"

// bytesMin of values make a page large.
const bytesMin = 128 << 10

// Is reports whether a page is large.
func Is(page *kvpb.FeedResponse) bool {
	size := 0
	for _, e := range page.GetEvents() {
		size += len(e.GetKv().GetValue()) + len(e.GetPrevKv().GetValue())
	}
	return size >= bytesMin
}

// Withhold turns a large page into an empty one that does not advance beyond the poll's position.
func Withhold(page *kvpb.FeedResponse, poll *kvpb.FeedRequest) {
	if Is(page) {
		page.Events, page.Through = nil, poll.GetAfter()
	}
}
