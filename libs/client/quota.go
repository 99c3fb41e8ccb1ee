package client

import (
	"context"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// QuotaAmounts are either the limits of a quota, where 0 means no limit, or its usage.
type QuotaAmounts struct {
	Bytes int64 // the size of live and retained keys and values
	Keys  int64 // the number of live keys
	// HistoryBytes is the size of the keys and values that were replaced or deleted and are not compacted yet.
	HistoryBytes int64
}

// Quota limits the size and number of the keys under a prefix. Where quotas overlap, all apply.
type Quota struct {
	Prefix      string
	Limit, Used QuotaAmounts
	Bucket      bool // the quota is the max_bytes of a KeyValue bucket, and can be changed only through the bucket
	Counting    bool // existing keys are still being counted: Used is a lower bound
	Hidden      bool // the user may not read all keys under the prefix, so Used is zero
}

// Exceeded reports whether the usage is above a limit.
func (q Quota) Exceeded() bool {
	above := func(used, limit int64) bool { return limit > 0 && used > limit }
	return above(q.Used.Bytes, q.Limit.Bytes) || above(q.Used.Keys, q.Limit.Keys) || above(q.Used.HistoryBytes, q.Limit.HistoryBytes)
}

// Proto converts q to its protobuf message.
func (q Quota) Proto() *kvpb.Quota {
	return &kvpb.Quota{
		Prefix: []byte(q.Prefix), Bucket: q.Bucket, Counting: q.Counting, Hidden: q.Hidden,
		MaxBytes: q.Limit.Bytes, MaxKeys: q.Limit.Keys, MaxHistoryBytes: q.Limit.HistoryBytes,
		Bytes: q.Used.Bytes, Keys: q.Used.Keys, HistoryBytes: q.Used.HistoryBytes,
	}
}

func quotaOf(q *kvpb.Quota) Quota {
	return Quota{
		Prefix: string(q.Prefix), Bucket: q.Bucket, Counting: q.Counting, Hidden: q.Hidden,
		Limit: QuotaAmounts{q.MaxBytes, q.MaxKeys, q.MaxHistoryBytes}, Used: QuotaAmounts{q.Bytes, q.Keys, q.HistoryBytes},
	}
}

// SetQuota replaces all limits of a prefix, and returns the quota with its usage. Limits below the usage
// are accepted. It needs the role root.
func (c *Client) SetQuota(ctx context.Context, prefix string, limit QuotaAmounts) (Quota, error) {
	var resp kvpb.QuotaResponse
	req := &kvpb.QuotaSetRequest{Prefix: []byte(prefix), MaxBytes: limit.Bytes, MaxKeys: limit.Keys, MaxHistoryBytes: limit.HistoryBytes}
	if err := c.Call(ctx, api.SubjectQuotaSet, req, &resp); err != nil {
		return Quota{}, err
	}
	if len(resp.Quotas) == 0 { // the stored reply to a retried write may lack the results
		return Quota{Prefix: prefix, Limit: limit, Counting: true}, nil
	}
	return quotaOf(resp.Quotas[0]), nil
}

// RemoveQuota removes the quota of a prefix. The error is ErrNotFound if there is none. It needs the role root.
func (c *Client) RemoveQuota(ctx context.Context, prefix string) error {
	return c.Call(ctx, api.SubjectQuotaSet, &kvpb.QuotaSetRequest{Prefix: []byte(prefix), Remove: true}, new(kvpb.QuotaResponse))
}

// Quotas lists, by prefix, the quotas under which the user may read or write a key.
func (c *Client) Quotas(ctx context.Context) ([]Quota, error) {
	var resp kvpb.QuotaResponse
	if err := c.Call(ctx, api.SubjectQuotaList, &kvpb.QuotaListRequest{}, &resp); err != nil {
		return nil, err
	}
	quotas := make([]Quota, len(resp.Quotas))
	for i, q := range resp.Quotas {
		quotas[i] = quotaOf(q)
	}
	return quotas, nil
}
