package mvcc

import (
	"math"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/buckets"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// ScanOnly reports whether the state machine reads a state key only in scans, so that a store need
// not index it.
func ScanOnly(stateKey []byte) bool { return retention.ScanOnly(stateKey) }

// RequireRetention returns an error if the cluster version is too low for retain and purge commands. A proposer must check it,
// because older programs cannot decode these commands.
func (p *Published) RequireRetention() error { return retention.Require(p.Roster) }

// SweepDue reports whether a command.Sweep with the given time, in Unix nanoseconds, has work
// to do, given enough space. See NextSweep.
func (p *Published) SweepDue(now int64) bool { return p.rules.Due(max(now, p.Time), false) }

// Retention lists the retention rules by prefix.
func (p *Published) Retention(*kvpb.RetentionListRequest) (*kvpb.RetentionResponse, error) {
	resp := &kvpb.RetentionResponse{Revision: p.Revision}
	for rule := range p.rules.All() {
		resp.Rules = append(resp.Rules, retention.Show(rule))
	}
	return resp, nil
}

// readRetained calls fn with a reader of the newest state.
func (p *Published) readRetained(fn func(*retention.Reader) error) error {
	p, view, err := p.open()
	if err != nil {
		return err
	}
	defer view.Close()
	return fn(retention.ReaderOf(p.state(p.current(view)), p.rules))
}

// Bucket returns a bucket without its state, or nil. The caller must not change it.
func (p *Published) Bucket(name string) *kvpb.Bucket { return p.buckets.Find(name) }

// RemovalSteps returns the remaining work of each deletion and each purge in the background, in the order of the buckets'
// names. For a purge, that is the request for its next step. A deletion has only Bucket, and its cursor in From.
// A leader proposes the steps, because the client that began them may be gone.
func (p *Published) RemovalSteps() []*kvpb.BucketPurgeRequest {
	return p.buckets.RemovalSteps(p.removals, p.rules)
}

// DeletionStep returns the request that continues the first deletion of RemovalSteps, or nil if none is in progress.
func (p *Published) DeletionStep() *kvpb.BucketDeleteRequest { return p.buckets.DeletionStep() }

// PurgeStep returns the first purge of RemovalSteps, or nil if none is in progress.
func (p *Published) PurgeStep() *kvpb.BucketPurgeRequest {
	for _, step := range p.RemovalSteps() {
		if p.Bucket(step.Bucket) != nil {
			return step
		}
	}
	return nil
}

// CheckRemovals returns a retryable error if a linearizable range, transaction or request for a key's time to live would
// read keys that the deletion or purge of a bucket has yet to remove. It accepts a range at a given revision, and one
// with both count_only and keys_only, with which watches ask for a permission.
func (p *Published) CheckRemovals(ask proto.Message) error {
	if len(p.removals) == 0 {
		return nil
	}
	switch ask := ask.(type) {
	case *kvpb.TxnRequest, *kvpb.LeaseInfoRequest:
	case *kvpb.RangeRequest:
		if ask.Revision > 0 || (ask.CountOnly && ask.KeysOnly) {
			return nil
		}
	default:
		return nil
	}
	newest, view, err := p.open()
	if err != nil {
		return err
	}
	defer view.Close()
	return p.removals.Check(newest.state(newest.current(view)), auth.Needs(ask, false), math.MaxInt) // no limit here, because the read's own budget applies
}

// checkRemovals is like CheckRemovals, for a command. A bucket's own commands are checked when they are applied.
func (b *batch) checkRemovals(c *command.Command) error {
	removals := b.m.features.buckets.Removals()
	if len(removals) == 0 || c.BucketRequest() != nil || !capability.GuardedRemovals.In(b.roster) {
		return nil
	}
	const searchMax = 1024 // all other commands wait for the search
	return removals.Check(b.m.features.store.Read(), auth.OfCommand(c), searchMax)
}

// BucketInfo returns a bucket with as much of its state as the principal may see.
func (p *Published) BucketInfo(principal string, r *kvpb.BucketInfoRequest) (*kvpb.BucketResponse, error) {
	return p.readBuckets(func(s *buckets.Snapshot) (*kvpb.BucketResponse, error) { return s.Info(principal, r.Name) })
}

// BucketList lists the buckets in which the principal may read or write a key.
func (p *Published) BucketList(principal string, r *kvpb.BucketListRequest) (*kvpb.BucketListResponse, error) {
	return p.readBuckets(func(s *buckets.Snapshot) (*kvpb.BucketListResponse, error) { return s.List(principal, r) })
}

// BucketGet returns the last entry of a key, or the entry of a revision.
func (p *Published) BucketGet(principal string, r *kvpb.BucketGetRequest) (*kvpb.BucketGetResponse, error) {
	return p.readBuckets(func(s *buckets.Snapshot) (*kvpb.BucketGetResponse, error) { return s.Get(principal, r) })
}

// BucketEntries returns a page of entries in the order of their positions.
func (p *Published) BucketEntries(r *kvpb.BucketEntriesRequest) (*kvpb.BucketEntriesResponse, error) {
	return p.readBuckets(func(s *buckets.Snapshot) (*kvpb.BucketEntriesResponse, error) {
		page, err := s.Entries(r)
		if err != nil || r.Revision == 0 || r.Revision >= p.Hidden() {
			return page, err
		}
		kvs := make([]*kvpb.KeyValue, len(page.Entries))
		for i, e := range page.Entries {
			kvs[i] = e.Event.Kv
		}
		return page, p.checkValues(s.State.View(), r.Revision, kvs)
	})
}

// readBuckets calls read with a snapshot of the buckets. It never returns a nil response, even with an error.
func (p *Published) readBuckets[R any](read func(*buckets.Snapshot) (*R, error)) (*R, error) {
	p, view, err := p.open()
	if err != nil {
		return new(R), err
	}
	defer view.Close()
	resp, err := read(&buckets.Snapshot{
		State: p.state(p.current(view)), TS: p.TS, Revision: p.Revision,
		Buckets: p.buckets, Rules: p.rules, Judge: p.Judge, AnswerBytes: p.m.limits.answerBytes,
	})
	if err != nil {
		return new(R), err
	}
	return resp, nil
}
