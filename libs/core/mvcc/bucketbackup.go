package mvcc

import (
	"errors"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/bucket"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/retained"
)

// rule writes a retention rule, and with it the bucket that it belongs to.
func (w *backupWriter) rule(r *retained.Rule) (err error) {
	saved := backupRule(r)
	if r.Bucket {
		if saved.Owner, err = readBucketRow(w.src.view, string(api.BucketOf(saved.Prefix))); err != nil {
			return err
		}
	}
	return w.add(&kvpb.BackupPage{Rules: []*kvpb.BackupRule{saved}})
}

// checkLoadedBucket refuses a bucket that no request could have created with this rule.
func checkLoadedBucket(r *kvpb.BackupRule) error {
	b := r.Owner
	if b == nil {
		return nil
	}
	if e := bucket.Check(&kvpb.BucketSetRequest{Name: b.Name, Settings: b.Settings}); e != nil {
		return e
	}
	if e := bucket.Check(&kvpb.BucketDeleteRequest{Bucket: b.Name, From: b.DeletingFrom}); e != nil {
		return e
	}
	if !r.Bucket || string(r.Prefix) != api.BucketPrefix(b.Name) || b.Settings == nil || b.State != nil || loadedRule(r).Policy != bucketPolicy(b.Settings) {
		return errors.New("it does not match its bucket")
	}
	return nil
}

// loadRule is the inverse of backupWriter.rule.
func (b *batch) loadRule(r *kvpb.BackupRule) error {
	if err := b.retainer().LoadRule(loadedRule(r)); err != nil || r.Owner == nil {
		return err
	}
	return b.storeBucket(r.Owner)
}
