package mvcc

import (
	"errors"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/query"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// CheckSizes validates a request for sizes, as Check does for a command.
func CheckSizes(r *kvpb.SizesRequest) error { return query.CheckSizes(r) }

// Sizes returns one page of a report on how much space the folders and keys under a prefix use.
func (p *Published) Sizes(r *kvpb.SizesRequest) (*kvpb.SizesResponse, error) {
	if err := CheckSizes(r); err != nil {
		return nil, err
	}
	p, view, compacted, err := p.openHistory()
	if err != nil {
		return nil, err
	}
	defer view.Close()
	defer compacted.Close()
	versions, ok := view.(store.VersionScanner)
	if !ok {
		return nil, errors.New("mvcc: the store cannot scan versions")
	}
	src := p.current(view)
	state := query.SizesState{Versions: versions, CompactedTS: p.compactedTS, Retained: retention.ReaderOf(p.state(src), p.rules), Spend: src.Spend}
	resp, err := state.Page(r, p.m.limits.sizes)
	if err != nil {
		return nil, err
	}
	resp.Revision = p.Revision
	return resp, nil
}
