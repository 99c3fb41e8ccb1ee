package etcddb

import (
	"bytes"
	"cmp"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/bucket"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// removals has the deletions and purges of KeyValue buckets that are unfinished as of the backup pages read so far, by bucket
// name. etcd would never finish them, so the keys that they would remove are left out of the export.
type removals map[string]*kvpb.BucketPurgeRequest

// add records the deletion or purge, if any, that was in progress for a bucket at the backup's first revision.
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

// follow processes an entry of the backup's journal, which may begin or end the deletion or purge of a bucket. A new deletion or
// purge replaces the bucket's earlier one, because it covers the same keys. internal/core/mvcc/internal/buckets/background.go
// explains the flags of a purge.
func (all removals) follow(e *kvpb.JournalEntry) error {
	var c command.Command
	if err := proto.Unmarshal(e.GetCommand(), &c); err != nil {
		return fmt.Errorf("entry %d of the backup's journal is damaged: %w", e.GetNumber(), err)
	}
	switch deletion, purge := c.GetBucketDelete(), c.GetBucketPurge(); {
	case deletion != nil && bytes.Equal(deletion.From, bucket.Continue(deletion.Bucket)):
		all[deletion.Bucket] = &kvpb.BucketPurgeRequest{Bucket: deletion.Bucket, Before: e.Revision + 1}
	case deletion != nil:
		delete(all, deletion.Bucket)
	case purge.GetBackground() && purge.Bulk:
		purge.Before = cmp.Or(purge.Before, e.Revision+1)
		all[purge.Bucket] = purge
	case purge.GetBackground():
		delete(all, purge.Bucket)
	}
	return nil
}

// selects reports whether a change of a key that its bucket owns is left out.
func (all removals) selects(key []byte, revision int64) bool {
	purge := all[string(api.BucketOf(key))]
	return purge != nil && revision < purge.Before && bucket.NewFilter(purge.Bucket, purge.Filter).Match(key)
}
