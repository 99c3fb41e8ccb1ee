package longpoll

import (
	"slices"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
)

// HeaderWithhold with the value "true" asks a node to leave the events out of a large page. It does not
// begin with "Kv-", so nodes of earlier releases ignore it.
const HeaderWithhold = "Kvorum-Small-Pages"

// largePageBytesMin is the total size of values from which a page is large.
const largePageBytesMin = 128 << 10

// IsLargePage reports whether a page is large.
func IsLargePage(page *kvpb.FeedResponse) bool {
	size := 0
	for _, e := range page.GetEvents() {
		size += len(e.GetKv().GetValue()) + len(e.GetPrevKv().GetValue())
	}
	return size >= largePageBytesMin
}

// Withhold removes the events from a large page if the poll's header asks for that (see HeaderWithhold). The empty page then ends at the
// poll's own position, so the reader does not advance.
func Withhold(page *kvpb.FeedResponse, poll *kvpb.FeedRequest, header map[string][]string) {
	if slices.Contains(header[HeaderWithhold], "true") && IsLargePage(page) {
		page.Events, page.Through = nil, poll.GetAfter()
	}
}

// Withheld reports whether a page is empty although the node has later revisions.
func Withheld(page *kvpb.FeedResponse) bool {
	return len(page.Events) == 0 && position.End(page.Revision).After(position.Clamped(page.Through))
}
