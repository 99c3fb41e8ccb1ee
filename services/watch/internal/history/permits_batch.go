package history

import (
	"context"
	"slices"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// denied returns the sorted indexes of the ranges that a principal may not read. It checks many ranges with one transaction, and
// checks them individually only if that transaction is refused.
func (p *permits) denied(ctx context.Context, principal, token string, ranges []*kvpb.SyncRange) (denied []int64, err error) {
	revision := p.users.Load()
	if natsbus.Anonymous(principal) && revision == 0 {
		return nil, nil
	}
	cached := revision > 0 && token == ""
	readers, permitted := make([]reader, len(ranges)), make([]bool, len(ranges))
	var unknown []int
	for i, r := range ranges {
		readers[i] = reader{principal, string(r.Key), string(r.RangeEnd)}
		if !cached || !p.knows(revision, readers[i]) {
			unknown = append(unknown, i)
		}
	}
	for some := range slices.Chunk(unknown, api.MaxTxnOps) {
		txn := &kvpb.TxnRequest{} // the audit log lists the ranges of the branch that runs
		for _, i := range some {
			count := countOf(fanout.Range{Key: ranges[i].Key, End: ranges[i].RangeEnd})
			txn.Success = append(txn.Success, &kvpb.RequestOp{Request: &kvpb.RequestOp_Range{Range: count}})
		}
		switch err := p.request(ctx, principal, token, api.SubjectTxn, txn, nil); {
		case err == nil:
			for _, i := range some {
				permitted[i] = true
				if cached {
					p.permit(revision, readers[i])
				}
			}
		case ctx.Err() != nil, api.KindOf(err).Retryable():
			return nil, err
		}
	}
	for i, r := range ranges {
		if permitted[i] {
			continue
		}
		switch _, err := p.lookup(ctx, principal, token, fanout.Range{Key: r.Key, End: r.RangeEnd}); {
		case api.KindOf(err) == api.KindPermissionDenied:
			denied = append(denied, int64(i))
		case err != nil:
			return nil, err
		}
	}
	return denied, nil
}

// knows reports whether the cache has an entry for a reader at an auth revision.
func (p *permits) knows(revision int64, r reader) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.at(revision)[r] != nil
}

// permit remembers that a node has allowed a reader.
func (p *permits) permit(revision int64, r reader) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.at(revision)[r] = allowed
	p.bytes += r.size()
}

// allowed is the cached decision that all readers share whose permission was confirmed by a transaction in permits.denied.
var allowed = func() *permit {
	p := &permit{done: make(chan struct{})}
	close(p.done)
	return p
}()
