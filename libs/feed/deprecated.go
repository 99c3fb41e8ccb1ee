package feed

import (
	"context"
	"errors"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// The subjects with which fan-outs of earlier releases broadcast events.
//
// Deprecated: no node answers them. Use SubjectLeader.
const (
	SubjectHeeded = "feed.heeded"
	SubjectGrant  = "feed.grant"
)

// Heeded was the pair of subjects that an idle fan-out polled.
//
// Deprecated: no node answers it. Use Internal.
var Heeded = Subjects{First: SubjectHeeded, Second: SubjectHeeded}

// AskGrant asks the leader for the grant to broadcast.
//
// Deprecated: no node answers it. Each node chooses a fan-out itself.
func AskGrant(ctx context.Context, nc Conn, r *kvpb.GrantRequest) (*kvpb.GrantResponse, error) {
	answer := new(kvpb.GrantResponse)
	return answer, request(ctx, nc, SubjectGrant, r, answer)
}

// Newest returns the position after the newest committed revision that the answering node knows. A follower can start there.
//
// Deprecated: use Ask with a position in the future, whose page has the newest revision.
func Newest(ctx context.Context, nc Conn, at Subjects) (api.Position, error) {
	page, err := Latest(ctx, nc, at)
	return End(page.GetRevision()), err
}

// Latest returns a small page of the feed, which has the store's newest revision and its auth revision. It fails if three
// compactions in a row overtake its requests.
//
// Deprecated: use Ask with a position in the future.
func Latest(ctx context.Context, nc Conn, at Subjects) (*kvpb.FeedResponse, error) {
	var after api.Position
	for range 3 {
		r := &kvpb.FeedRequest{After: Wire(after), MaxBytes: 1, WaitMillis: 1}
		answer, err := Ask(ctx, nc, at.First, r)
		if err != nil && api.KindOf(err) != api.KindCompacted {
			answer, err = Ask(ctx, nc, at.Second, r)
		}
		var e *api.Error
		switch {
		case err == nil:
			return answer, nil
		case errors.As(err, &e) && e.Kind == api.KindCompacted && e.Compacted > after.Revision:
			after = api.End(e.Compacted)
		default:
			return nil, err
		}
	}
	return nil, api.Errorf(api.KindUnavailable, "the store is being compacted faster than its newest revision can be read")
}
