package feed

import (
	"context"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Subjects of the broadcast.
//
// Deprecated: no node answers them. Use SubjectLeader.
const (
	SubjectHeeded = "feed.heeded"
	SubjectGrant  = "feed.grant"
)

// Heeded was for an idle fan-out.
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
