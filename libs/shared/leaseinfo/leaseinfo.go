// Package leaseinfo reads a lease with all its keys, even if they are too many for one answer. The Go client, the command line
// and the etcd gateway share it.
package leaseinfo

import (
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// attemptsMax bounds how often a paged listing is started, if its revision is compacted before it ends.
const attemptsMax = 3

// Call sends one request on api.SubjectLeaseInfo.
type Call func(*kvpb.LeaseInfoRequest, *kvpb.LeaseInfoResponse) error

// Read returns a lease. If keys is set, the result includes the keys that the lease had at the revision of the response. Read
// fails with too_large if those keys need several pages and have more than maxBytes in total.
func Read(call Call, id int64, keys bool, maxBytes int) (*kvpb.LeaseInfoResponse, error) {
	resp := &kvpb.LeaseInfoResponse{}
	unpaged := call(&kvpb.LeaseInfoRequest{Id: id, Keys: keys}, resp)
	if !keys || api.KindOf(unpaged) != api.KindTooLarge {
		return resp, unpaged
	}
	for attempt := 1; ; attempt++ {
		resp, err := readPages(call, id, maxBytes)
		if api.KindOf(err) != api.KindCompacted || attempt == attemptsMax {
			return resp, err
		}
	}
}

func readPages(call Call, id int64, maxBytes int) (*kvpb.LeaseInfoResponse, error) {
	req := &kvpb.LeaseInfoRequest{Id: id, Keys: true, Paged: true}
	var all *kvpb.LeaseInfoResponse
	for size := 0; ; {
		page := &kvpb.LeaseInfoResponse{}
		if err := call(req, page); err != nil {
			return nil, err
		}
		for _, key := range page.Keys {
			size += len(key)
		}
		if size > maxBytes {
			return nil, api.Errorf(api.KindTooLarge, "the keys of lease %016x have more than %d bytes: ask without keys", uint64(id), maxBytes)
		}
		if all == nil {
			all = page
		} else {
			all.Keys, all.More = append(all.Keys, page.Keys...), page.More
		}
		if !page.More || len(page.Keys) == 0 {
			return all, nil
		}
		req = &kvpb.LeaseInfoRequest{Id: id, Keys: true, Paged: true, After: page.Keys[len(page.Keys)-1], Revision: all.Revision}
	}
}
