// Package largepage lets a reader of the feed decline the leader's large pages. A gateway then reads those events from its own
// node, which has already received the values through the Raft log. A fan-out without subscribers skips them.
package largepage

import (
	"slices"

	"github.com/kvorum/kvorum/internal/protocol/position"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Header with the value "true" asks a node to leave the events out of a large page. It does not
// begin with "Kv-", so nodes of earlier releases ignore it.
const Header = "Kvorum-Small-Pages"

// bytesMin is the total size of values from which a page is large.
const bytesMin = 128 << 10

// Is reports whether a page is large.
func Is(page *kvpb.FeedResponse) bool {
	size := 0
	for _, e := range page.GetEvents() {
		size += len(e.GetKv().GetValue()) + len(e.GetPrevKv().GetValue())
	}
	return size >= bytesMin
}

// Withhold turns a large page into an empty one that does not advance beyond the poll's position, if the poll has the Header.
func Withhold(page *kvpb.FeedResponse, poll *kvpb.FeedRequest, header map[string][]string) {
	if slices.Contains(header[Header], "true") && Is(page) {
		page.Events, page.Through = nil, poll.GetAfter()
	}
}

// Withheld reports whether a page is empty although the node has later revisions.
func Withheld(page *kvpb.FeedResponse) bool {
	return len(page.Events) == 0 && position.End(page.Revision).After(position.Clamped(page.Through))
}
