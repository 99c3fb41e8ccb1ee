package auth

import (
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/bucket"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// ofBucket implements Needs for the requests about buckets. Any other request needs the role root. The replies about buckets
// leave out information about keys that the user may not read.
func ofBucket(ask proto.Message) []Need {
	switch ask := ask.(type) {
	case *kvpb.BucketWriteRequest:
		return written(nil, ask.Key, nil, ask.ExpectedRevision != nil)
	case *kvpb.BucketGetRequest:
		if len(ask.Key) == 0 {
			return []Need{InBucket(ask.Bucket)}
		}
		return []Need{{Key: ask.Key}}
	case *kvpb.BucketEntriesRequest:
		var needs []Need
		for _, f := range bucket.NewFilters(ask.Bucket, ask.Filters) {
			needs = append(needs, Need{Key: f.Key, End: f.End})
		}
		return needs
	case *kvpb.BucketInfoRequest:
		return []Need{InBucket(ask.Name)}
	case *kvpb.BucketListRequest:
		return nil
	case *kvpb.BucketSetRequest:
		key, end := bucket.Range(ask.Name)
		return written(nil, key, end, true)
	case *kvpb.BucketDeleteRequest:
		key, end := bucket.Range(ask.Bucket)
		return written(nil, key, end, true)
	case *kvpb.BucketPurgeRequest: // needs read access too, because the reply names the next key
		f := bucket.NewFilter(ask.Bucket, ask.Filter)
		return written(nil, f.Key, f.End, true)
	}
	return onlyRoot()
}

// InBucket returns the Need to read or write at least one key of a bucket.
func InBucket(name string) Need {
	key, end := bucket.Range(name)
	return Need{Key: key, End: end, Any: true}
}

// Allows reports whether a principal has the permission that n requires. n must not refer to a lease.
func (v *View) Allows(principal string, n Need) bool {
	if v == nil || principal == System {
		return true
	}
	u := v.byID[principal]
	return u != nil && v.rightsOf(u).allow(n)
}
