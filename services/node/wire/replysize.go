package wire

import (
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// laterHeaderBytes is room for the headers that an Answer gets before it is sent, such as Kv-Node.
const laterHeaderBytes = 512

// LimitReply bounds the size of the reply, headers included, if the path to the client carries smaller messages than the bus
// does. Pages then end earlier, and a write omits results that do not fit.
func (r *Request) LimitReply(bytes int) {
	if bytes == 0 || bytes >= api.MaxPayloadBytes {
		return
	}
	r.replyLimit = bytes
	if ask, ok := r.Ask.(*kvpb.RangeRequest); ok && bytes < api.MaxAnswerBytes && (ask.MaxBytes == 0 || ask.MaxBytes > int64(bytes)) {
		ask.MaxBytes = int64(bytes) // do not read what would be cut off
	}
}

// BodyBytesMax is the size of the largest body that a reply with these headers may have.
func (r *Request) BodyBytesMax(header map[string][]string) int {
	if r.replyLimit == 0 {
		return AnswerBytesMax
	}
	return max(0, min(r.replyLimit-laterHeaderBytes-api.MessageBytes(header, nil), AnswerBytesMax))
}

// Fits reports whether an answer is small enough for the path to the client.
func (r *Request) Fits(a Answer) bool { return len(a.Body) <= r.BodyBytesMax(a.Header) }

// ErrTooLarge is the error of a read whose answer does not fit.
func (r *Request) ErrTooLarge(a Answer) error {
	if r.replyLimit != 0 {
		return api.ErrReplyTooLarge(api.MessageBytes(a.Header, a.Body)+laterHeaderBytes, r.replyLimit)
	}
	return api.Errorf(api.KindTooLarge, "the reply takes %d bytes, more than a message can carry: request less, with limit or max_bytes, or with %s: %s",
		len(a.Body), api.HeaderContentType, api.ContentProtobuf)
}

// shorten truncates a page of results to about the fraction share of its elements, so that the client asks for the rest. It
// returns false if resp is not a page, or has only one element.
func shorten(resp proto.Message, share float64) bool {
	switch page := resp.(type) {
	case *kvpb.RangeResponse:
		return keep(&page.Kvs, share, &page.More)
	case *kvpb.RangeAtResponse:
		return keep(&page.Kvs, share, &page.More)
	case *kvpb.LeaseListResponse:
		return keep(&page.Ids, share, &page.More)
	case *kvpb.VersionsResponse:
		if keepPositions(&page.Events, share, &page.More, func(e *kvpb.Event) *kvpb.Event { return e }) {
			page.Truncated = false // Truncated applies only to the last page
			return true
		}
	case *kvpb.BucketListResponse:
		return keep(&page.Buckets, share, new(bool))
	case *kvpb.BucketEntriesResponse:
		return keepPositions(&page.Entries, share, &page.More, (*kvpb.BucketEntry).GetEvent)
	case *kvpb.FeedResponse:
		if keep(&page.Events, share, new(bool)) {
			last := page.Events[len(page.Events)-1]
			page.Through = &kvpb.Position{Revision: last.GetKv().GetModRevision(), Sub: last.GetSub()}
			return true
		}
	}
	return false
}

func keep[T any](list *[]T, share float64, more *bool) bool {
	if len(*list) <= 1 {
		return false
	}
	*list, *more = (*list)[:max(1, int(share*float64(len(*list))))], true
	return true
}

// keepPositions truncates a list of events like keep, but does not end the page between two events with the same position. After
// a restore from a backup, all keys of one revision have the same position.
func keepPositions[T any](list *[]T, share float64, more *bool, event func(T) *kvpb.Event) bool {
	all := *list
	kept := min(max(1, int(share*float64(len(all)))), len(all)-1)
	for distance := range len(all) {
		for _, n := range [...]int{kept - distance, kept + distance} {
			if n <= 0 || n >= len(all) {
				continue
			}
			if last, next := event(all[n-1]), event(all[n]); last.GetKv().GetModRevision() != next.GetKv().GetModRevision() || last.GetSub() != next.GetSub() {
				*list, *more = all[:n], true
				return true
			}
		}
	}
	return false
}
