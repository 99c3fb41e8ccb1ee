package maintenance

import (
	"bytes"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// takeoverAfter is how long a purge makes no progress before the leader continues it.
const takeoverAfter = 2 * time.Second

// takeover leaves a purge to its client for as long as that sends the steps, because the client adds up their counts.
type takeover struct {
	next          *kvpb.BucketPurgeRequest // the purge's next step
	since         time.Time                // when that last changed
	probed, taken bool
}

// step returns what the leader proposes now, given a purge's next step: that step, an empty one, or nil.
func (t *takeover) step(next *kvpb.BucketPurgeRequest, now time.Time) *kvpb.BucketPurgeRequest {
	switch {
	case t.taken && next.Bucket == t.next.Bucket && next.Before == t.next.Before && bytes.Equal(next.Filter, t.next.Filter):
	case !proto.Equal(next, t.next):
		*t = takeover{next: proto.CloneOf(next), since: now}
		return nil
	case now.Sub(t.since) < takeoverAfter:
		return nil
	case !t.probed: // a slow step of the client may be in the log, and is applied before this empty one
		t.probed, next.To = true, next.From
	default:
		t.taken = true
	}
	return next
}
