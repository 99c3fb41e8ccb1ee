package mvcc

import (
	"slices"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/quotas"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// RequireQuotas returns an error if the cluster version is too low for quotas, including those of buckets. A proposer must check
// it, because older programs cannot decode these commands.
func (p *Published) RequireQuotas() error { return quotas.Require(p.Roster) }

// Quotas lists the quotas by prefix, without reading the store. The caller must not change them.
func (p *Published) Quotas(*kvpb.QuotaListRequest) (*kvpb.QuotaResponse, error) {
	return &kvpb.QuotaResponse{Revision: p.Revision, Quotas: p.quotas}, nil
}

// QuotasOf lists the quotas under whose prefix the principal may read or write a key. A quota's usage reveals something about all
// keys under its prefix, so the usage is hidden from a principal who may not read them all.
func (p *Published) QuotasOf(principal string, _ *kvpb.QuotaListRequest) (*kvpb.QuotaResponse, error) {
	resp := &kvpb.QuotaResponse{Revision: p.Revision}
	for _, q := range p.quotas {
		end := keyspace.Prefix(q.Prefix).End()
		switch {
		case p.Judge.Allows(principal, auth.Need{Key: q.Prefix, End: end}):
			resp.Quotas = append(resp.Quotas, q)
		case p.Judge.Allows(principal, auth.Need{Key: q.Prefix, End: end, Any: true}):
			resp.Quotas = append(resp.Quotas, &kvpb.Quota{
				Prefix: q.Prefix, Bucket: q.Bucket, MaxBytes: q.MaxBytes, MaxKeys: q.MaxKeys, MaxHistoryBytes: q.MaxHistoryBytes, Hidden: true,
			})
		}
	}
	return resp, nil
}

// QuotaStep returns the command that continues counting the existing keys under a quota's prefix, for the leader to propose. It
// returns nil if no quota is being counted.
func (p *Published) QuotaStep() *command.Command {
	if !slices.ContainsFunc(p.quotas, (*kvpb.Quota).GetCounting) {
		return nil
	}
	return &command.Command{Op: &command.Command_QuotaStep{QuotaStep: &command.QuotaStep{}}}
}

func (s *featureStore) ReadEntry(index uint64) (store.View, error) {
	return s.b.m.st.Read(store.EndOf(min(index, s.b.m.meta.Index)))
}

func (s *featureStore) Sizes(sub int) (key []byte, before, after int64) {
	v := s.b.Changes[sub]
	before, after = int64(v.Replaced), int64(v.Rec.Size)
	if v.Deleted {
		after = -1
	}
	if v.Adds > 0 || (v.Deleted && v.Adds == 0) {
		before = -1
	}
	return v.Key, before, after
}

func (s *featureStore) Lease(sub int) int64 { return s.b.Changes[sub].Rec.Lease }

func (s *featureStore) Deferred(fn func(key []byte, before int64) error) error {
	for _, r := range s.b.deferred.ranges {
		err := scanDeferred(&s.b.Src, r, true, &s.b.m.limits, func(i *stored.Item) error {
			rec, err := i.Head()
			if err != nil {
				return err
			}
			return fn(i.Key, int64(rec.Size))
		})
		if err != nil {
			return err
		}
	}
	return nil
}
