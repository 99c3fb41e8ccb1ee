package wire

import (
	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// completeRead copies the options in a read's headers into the request, and validates it.
func (r *Request) completeRead(ask *kvpb.RangeRequest, h headers) error {
	rev, present, err := h.revision(api.HeaderAtRevision)
	if err != nil {
		return err
	}
	if present {
		ask.Revision = rev
	}
	if r.Serializable, err = h.serializable(); err != nil {
		return err
	}
	r.Serializable = r.Serializable || ask.Serializable
	if r.MinRevision, present, err = h.revision(api.HeaderMinRevision); err != nil {
		return err
	}
	if !present {
		r.MinRevision = ask.MinRevision
	}
	if r.MinRevision != 0 && !r.Serializable {
		return api.Errorf(api.KindBadRequest, "%s is for serializable reads: a linearizable read is at least as fresh", api.HeaderMinRevision)
	}
	return mvcc.CheckRange(ask)
}

// takeName sets *name to the lock name at the end of the subject, if the operation takes the name from the subject.
func (r *Request) takeName(m *nats.Msg, name *[]byte) (err error) {
	if pattern := r.Operation.Subjects[0]; pattern[len(pattern)-1] != '>' {
		return nil // the name is in the body
	}
	if len(*name) > 0 {
		return api.Errorf(api.KindBadRequest, "the body must not have a name: it is already in the subject")
	}
	*name, err = r.onSubject(m)
	return err
}

// checkNoWait refuses the fields after and wait in a request for the current holder of a lock or election. Only an observe
// request may wait.
func (r *Request) checkNoWait(ask *kvpb.LeaderRequest) error {
	if !r.Operation.Waits && (ask.After != 0 || ask.WaitMillis != 0) {
		return api.Errorf(api.KindBadRequest, "after and wait apply only to %s", api.SubjectObserve)
	}
	return nil
}

func checkKeepAlive(ask *kvpb.LeaseKeepAliveRequest) error {
	switch n := len(ask.Ids); {
	case n == 0:
		return api.Errorf(api.KindBadRequest, "no lease is specified: set ids")
	case n > api.MaxKeepAliveIDs:
		return api.Errorf(api.KindTooLarge, "%d leases in one request, more than %d", n, api.MaxKeepAliveIDs)
	}
	return nil
}

func checkLeaseInfo(ask *kvpb.LeaseInfoRequest) error {
	oneLease := ask.Id != 0 || ask.Keys || ask.Paged || len(ask.After) > 0 || ask.Revision != 0
	switch key, ids := len(ask.Key), len(ask.Ids); {
	case key > 0 && ids > 0, oneLease && key+ids > 0:
		return api.Errorf(api.KindBadRequest, "key and ids cannot be combined with other fields")
	case key > api.MaxKeyBytes:
		return api.Errorf(api.KindBadKey, "the key has %d bytes, more than %d", key, api.MaxKeyBytes)
	case ids > api.MaxKeepAliveIDs:
		return api.Errorf(api.KindTooLarge, "%d leases in one request, more than %d", ids, api.MaxKeepAliveIDs)
	}
	return nil
}

func checkLeaseList(ask *kvpb.LeaseListRequest) error {
	if ask.Limit < 0 {
		return api.Errorf(api.KindBadRequest, "limit %d is negative", ask.Limit)
	}
	return nil
}

func checkBatch(ask *kvpb.Batch) error {
	switch n := len(ask.Parts); {
	case n == 0:
		return api.Errorf(api.KindBadRequest, "the batch has no requests")
	case n > api.MaxBatchParts:
		return api.Errorf(api.KindTooLarge, "%d requests in one batch, more than %d", n, api.MaxBatchParts)
	}
	for _, p := range ask.Parts {
		if len(p.Headers)%2 != 0 {
			return api.Errorf(api.KindBadRequest, "the headers of a request on %s are not pairs of names and values", p.Subject)
		}
	}
	return nil
}
