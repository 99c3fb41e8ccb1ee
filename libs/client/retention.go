package client

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// RetentionRule keeps versions of the keys under a prefix beyond compaction. Where rules
// overlap, a version is kept while any of them keeps it.
type RetentionRule struct {
	Prefix   string
	Versions int64         // the versions to keep per key, including the current version and deletes
	For      time.Duration // how long a version is kept after it was replaced; 0: no limit
	Revision int64         // the store's revision when the prefix got a retention rule
	Bucket   bool          // the rule is the history depth of a KeyValue bucket, and can be changed only through the bucket
	// Retained is the number of replaced versions and deletes that the rule keeps. RetainedBytes is the size of their keys and
	// values.
	Retained, RetainedBytes int64
}

// Proto converts r to its protobuf message.
func (r RetentionRule) Proto() *kvpb.RetentionRule {
	return &kvpb.RetentionRule{
		Prefix: []byte(r.Prefix), Versions: r.Versions, ForMillis: r.For.Milliseconds(), Revision: r.Revision,
		Bucket: r.Bucket, Retained: r.Retained, RetainedBytes: r.RetainedBytes,
	}
}

// Retain sets the retention rule of a prefix. The rule keeps the given number of versions of each key, each for at most maxAge
// after it was replaced, or without a time limit if maxAge is 0. It needs the role root.
func (c *Client) Retain(ctx context.Context, prefix string, versions int64, maxAge time.Duration) error {
	if versions < 1 {
		return api.Errorf(api.KindBadRequest, "a retention rule keeps at least 1 version, not %d", versions)
	}
	return c.Call(ctx, api.SubjectRetentionSet, &kvpb.RetainRequest{Prefix: []byte(prefix), Versions: versions, ForMillis: wholeMillis(maxAge).Milliseconds()}, new(kvpb.RetentionResponse))
}

// RemoveRetention removes the retention rule of a prefix, and the versions that no other rule keeps. The error is ErrNotFound if
// the prefix has no rule. It needs the role root.
func (c *Client) RemoveRetention(ctx context.Context, prefix string) error {
	return c.Call(ctx, api.SubjectRetentionSet, &kvpb.RetainRequest{Prefix: []byte(prefix)}, new(kvpb.RetentionResponse))
}

// RetentionRules lists the retention rules, ordered by prefix. It needs permission to read all keys.
func (c *Client) RetentionRules(ctx context.Context) ([]RetentionRule, error) {
	var resp kvpb.RetentionResponse
	if err := c.Call(ctx, api.SubjectRetentionList, &kvpb.RetentionListRequest{}, &resp); err != nil {
		return nil, err
	}
	rules := make([]RetentionRule, len(resp.Rules))
	for i, r := range resp.Rules {
		rules[i] = RetentionRule{
			Prefix: string(r.Prefix), Versions: r.Versions, For: millis(r.ForMillis), Revision: r.Revision,
			Bucket: r.Bucket, Retained: r.Retained, RetainedBytes: r.RetainedBytes,
		}
	}
	return rules, nil
}

// PurgeResult says what a purge has removed.
type PurgeResult struct {
	Revision int64 // the store's revision
	Purged   int64 // the number of removed versions
	// CompactTo, unless 0, means that earlier values may stay readable in the uncompacted
	// history until a compaction to this revision. From cluster version 11 on, that is for at most a minute.
	CompactTo int64
}

// Purge removes the old versions that retention rules keep for the keys of a span. Current values stay. A large purge takes
// several requests, so call Purge again after an error. It needs the role root.
func (c *Client) Purge(ctx context.Context, s Span) (*PurgeResult, error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	all := &PurgeResult{}
	for key := s.key; len(key) > 0; {
		var resp kvpb.PurgeResponse
		if err := c.Call(ctx, api.SubjectRetentionPurge, &kvpb.PurgeRequest{Key: key, RangeEnd: s.end}, &resp); err != nil {
			return nil, err
		}
		all.Revision, all.Purged, all.CompactTo = resp.Revision, all.Purged+resp.Purged, max(all.CompactTo, resp.CompactTo)
		key = resp.Next
	}
	return all, nil
}
