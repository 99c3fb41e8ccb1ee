package buckets

import (
	"errors"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/bucket"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Owner saves and verifies a bucket with its retention rule. It implements retention.Owner.
type Owner struct{}

// Save sets r.Owner to the bucket that owns the retention rule r, if there is one, so that the backup includes the bucket.
func (Owner) Save(view store.View, r *kvpb.BackupRule) (err error) {
	if r.Bucket {
		r.Owner, err = readRow(view, string(api.BucketOf(r.Prefix)))
	}
	return err
}

// Verify checks a bucket and its retention rule in a backup. It refuses a combination that no request could have created.
func (Owner) Verify(r *kvpb.BackupRule) error {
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
	if e := bucket.Check(&kvpb.BucketPurgeRequest{Bucket: b.Name, From: b.PurgingFrom}); e != nil {
		return e
	}
	if b.Purge != nil {
		if e := bucket.Check(b.Purge); e != nil {
			return e
		}
		stored := &kvpb.BucketPurgeRequest{Bucket: b.Name, Filter: b.Purge.Filter, From: b.Purge.From, Before: max(1, b.Purge.Before)}
		if !proto.Equal(b.Purge, stored) || len(b.PurgingFrom)+len(b.DeletingFrom) > 0 {
			return errors.New("its bucket has an invalid purge")
		}
	}
	if !r.Bucket || string(r.Prefix) != api.BucketPrefix(b.Name) || b.Settings == nil || b.State != nil || retention.LoadedRule(r).Policy != policy(b.Settings) {
		return errors.New("it does not match its bucket")
	}
	return nil
}

// Load does nothing: buckets are loaded with their retention rules.
func (*Applier) Load(*kvpb.BackupPage) error { return nil }

// Replay applies a command from a backup's journal. For a purge, it sets the result more until the whole recorded range is done,
// because the steps of a replay need not end where the original steps did.
func (a *Applier) Replay(c *command.Command, p *kvpb.BackupPage) (more bool, err error) {
	first := a.replayed != c
	a.replayed = c
	if r, ok := c.BucketRequest().(*kvpb.BucketSetRequest); ok {
		_, err = a.setBucket(r, p.Entry.BucketId)
		return false, err
	}
	r := c.GetBucketPurge()
	if r == nil {
		_, err = a.Apply(c)
		return false, err
	}
	if first && r.Keep == 0 && len(r.To) > 0 && !p.Entry.NoMarkers {
		if err := a.correctPurge(r, p); err != nil {
			return false, err
		}
	}
	resp, err := a.purgeBucket(r)
	r.From = resp.GetNext()
	return len(r.From) > 0, err
}

// correctPurge corrects a purge step that was journaled in cluster version 3, by clearing r.To if the step stopped at its limit
// of live keys.
//
// In that case r.To records where the step stopped, but the step had already removed the older entries of the keys beyond r.To.
// The following steps then found nothing to remove there, and were not journaled.
func (a *Applier) correctPurge(r *kvpb.BucketPurgeRequest, p *kvpb.BackupPage) error {
	visited := 0
	for _, e := range p.Events {
		if p.Entry.MadeRevision && e.Kv.ModRevision == p.Entry.Revision {
			visited++
		}
	}
	_, from, _ := purgeRange(r)
	err := a.store.Scan(from, r.To, func([]byte, Key) (bool, error) {
		visited++
		return visited <= a.StepKeys, nil
	})
	if visited == a.StepKeys {
		r.To = nil
	}
	return err
}
