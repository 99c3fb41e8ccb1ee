package buckets

import (
	"bytes"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/bucket"
	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// purgedBy returns the keys that a successful command has purged, so that their values are also removed from the replies that the
// state remembers for retries. It returns false if the command is not a purge, and always before cluster version 7.
func purgedBy(c *command.Command, resp proto.Message, members *command.Roster) (feature.Purged, bool) {
	if !capability.PurgedReplies.In(members) {
		return feature.Purged{}, false
	}
	step, _ := resp.(*kvpb.BucketPurgeResponse)
	switch op := c.Op.(type) {
	case *command.Command_BucketWrite:
		return feature.Purged{Key: op.BucketWrite.Key}, op.BucketWrite.Operation == kvpb.BucketWriteRequest_PURGE
	case *command.Command_BucketPurge:
		return purgedByStep(op.BucketPurge, step.GetNext()), true
	case *command.Command_BucketDelete:
		// Until the last step, a transaction can still read keys that the deletion has not reached.
		key, end := bucket.Range(op.BucketDelete.Bucket)
		return feature.Purged{Key: key, End: end, KeepsHistory: true}, len(step.GetNext()) == 0
	}
	return feature.Purged{}, false
}

// purgedByStep returns the keys of one step of a bucket's purge. The next step, if any, begins at next.
func purgedByStep(r *kvpb.BucketPurgeRequest, next []byte) feature.Purged {
	filter := bucket.NewFilter(r.Bucket, r.Filter)
	key, end := bucket.Filters{filter}.Range()
	if bytes.Compare(r.From, key) > 0 {
		key = r.From
	}
	for _, stop := range [...][]byte{r.To, next} {
		if len(stop) > 0 && bytes.Compare(stop, end) < 0 {
			end = stop
		}
	}
	if keyspace.Unbounded(end) { // as an end, "\x00" would mean unbounded; but here it is a real bound from the request, which selects nothing
		end = key
	}
	return feature.Purged{Key: key, End: end, Match: filter.Match, Filter: r.Filter, Before: r.Before}
}
