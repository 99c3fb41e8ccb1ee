package mvcc

import (
	"bytes"
	"slices"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// listedKeyOverhead is how many bytes a key counts for in a page, in addition to its length.
const listedKeyOverhead = 16

// Lease returns a lease as of p, with its sorted keys if keys is set. The remaining time to live is not part of the state, so
// left_millis is 0. Lease fails with lease_not_found if the lease does not exist, and with too_large if its keys exceed
// api.MaxAnswerBytes.
func (p *Published) Lease(id int64, keys bool) (*kvpb.LeaseInfoResponse, error) {
	return p.LeaseInfo(auth.System, &kvpb.LeaseInfoRequest{Id: id, Keys: keys})
}

// LeaseInfo is like Lease, but can also return the keys in pages. The caller must have checked the principal's access to the
// lease's current keys. If the request names an earlier revision, LeaseInfo checks the access to the keys that the lease had
// then.
func (p *Published) LeaseInfo(principal string, r *kvpb.LeaseInfoRequest) (*kvpb.LeaseInfoResponse, error) {
	switch {
	case r.Paged && !r.Keys, !r.Paged && (len(r.After) > 0 || r.Revision != 0):
		return nil, api.Errorf(api.KindBadRequest, "paged needs keys, and after and revision need paged")
	case r.Revision < 0, len(r.After) > api.MaxKeyBytes:
		return nil, api.Errorf(api.KindBadRequest, "revision must not be negative, and after must be a key")
	}
	p, view, err := p.open()
	if err != nil {
		return nil, err
	}
	defer view.Close()
	newest := pending.Rows{View: view}
	l, found, err := newest.Lease(r.Id)
	if err != nil {
		return nil, err
	}
	if !found {
		e := errLeaseNotFound(r.Id)
		e.Revision = p.Revision
		return nil, e
	}
	resp := &kvpb.LeaseInfoResponse{Revision: p.Revision, Id: r.Id, TtlMillis: l.TTLMillis}
	if !r.Keys {
		return resp, nil
	}
	src, done, err := p.source(view, r.Revision)
	if err != nil {
		return nil, err
	}
	defer done()
	if r.Revision != 0 {
		// Check all keys of the lease, not only those of this page. Otherwise a client could find a forbidden key by varying
		// r.After.
		then := pending.Rows{View: src.View}
		leased := func(id int64) ([][]byte, error) { return leasedKeys(&then, id, p.Judge, principal, &p.m.limits) }
		if err := p.Judge.Permit(principal, []auth.Need{{Lease: r.Id}}, leased); err != nil {
			return nil, err
		}
	}
	if err := listLeaseKeys(src.View, r, resp, p.m.limits.answerBytes); err != nil {
		return nil, err
	}
	if resp.More && !r.Paged {
		return nil, api.Errorf(api.KindTooLarge, "the keys of lease %016x have more than %d bytes: ask without keys", uint64(r.Id), p.m.limits.answerBytes)
	}
	return resp, nil
}

// listLeaseKeys adds the keys after r.After to resp, until they exceed maxBytes.
func listLeaseKeys(view store.View, r *kvpb.LeaseInfoRequest, resp *kvpb.LeaseInfoResponse, maxBytes int) error {
	then := pending.Rows{View: view}
	l, _, err := then.Lease(r.Id)
	if err != nil {
		return err
	}
	var copies pending.Arena
	add := func(key []byte) bool {
		maxBytes -= len(key)
		if r.Paged {
			maxBytes -= listedKeyOverhead
		}
		resp.More = maxBytes < 0 && (len(resp.Keys) > 0 || !r.Paged)
		if !resp.More {
			resp.Keys = append(resp.Keys, copies.Clone(key))
		}
		return !resp.More
	}
	inline := l.Inline // the key stored in the lease's own row, which the scan below does not see; nil once it has been added to resp
	if bytes.Compare(inline, r.After) <= 0 {
		inline = nil
	}
	lower, upper := stored.AttachmentBounds(r.Id)
	err = stored.ScanRows(view, slices.Concat(lower, r.After, []byte{0}), upper, nil, nil, func(stateKey []byte) (bool, error) {
		key := stateKey[stored.AttachmentHeaderBytes:]
		if inline != nil && bytes.Compare(inline, key) < 0 {
			if !add(inline) {
				return false, nil
			}
			inline = nil
		}
		return add(key), nil
	})
	if err == nil && inline != nil && !resp.More {
		add(inline)
	}
	return err
}
