// Package largepage lets a program that polls the leader for committed events ask it to withhold pages with large values. A
// gateway then reads the withheld events from its own node, which has already received the values through the Raft log. A fan-out
// without subscribers skips those events.
package largepage

import (
	"slices"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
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

// Withhold removes the events from a large page if the poll's header asks for that (see Header). The empty page then ends at the
// poll's own position, so the reader does not advance.
func Withhold(page *kvpb.FeedResponse, poll *kvpb.FeedRequest, header map[string][]string) {
	if slices.Contains(header[Header], "true") && Is(page) {
		page.Events, page.Through = nil, poll.GetAfter()
	}
}

// Withheld reports whether a page is empty although the node has later revisions.
func Withheld(page *kvpb.FeedResponse) bool {
	return len(page.Events) == 0 && position.End(page.Revision).After(position.Clamped(page.Through))
}
