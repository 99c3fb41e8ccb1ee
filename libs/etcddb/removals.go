package etcddb

import (
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/bucket"
)

// removals has the deletions and purges that were in progress at a backup's first revision, by the name of their
// KeyValue bucket. etcd would never finish them, so their keys are left out.
type removals map[string]*kvpb.BucketPurgeRequest

func (all removals) add(rule *kvpb.BackupRule, revision int64) {
	switch b := rule.Owner; {
	case len(b.GetDeletingFrom()) > 0:
		all[b.Name] = &kvpb.BucketPurgeRequest{Bucket: b.Name, Before: revision + 1}
	case len(b.GetPurgingFrom()) > 0:
		all[b.Name] = &kvpb.BucketPurgeRequest{Bucket: b.Name, Before: rule.Since.GetRevision() + 1}
	case b.GetPurge() != nil:
		all[b.Name] = b.Purge
	}
}

func (all removals) selects(kv *kvpb.KeyValue) bool {
	purge := all[string(api.BucketOf(kv.GetKey()))]
	return purge != nil && kv.GetBucketOwned() && kv.ModRevision < purge.Before && bucket.NewFilter(purge.Bucket, purge.Filter).Match(kv.Key)
}
