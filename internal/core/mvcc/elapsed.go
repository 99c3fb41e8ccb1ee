package mvcc

import (
	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func checkTick(t *command.Tick) *api.Error {
	if t.GetElapsedMillis() < 0 || t.GetElapsedMillis() > api.MaxLeaseMillis || len(t.GetRenewed()) > api.MaxKeepAliveIDs {
		return api.Errorf(api.KindBadRequest, "a tick has an elapsed time out of range, or more than %d leases", api.MaxKeepAliveIDs)
	}
	return nil
}

// tick applies a command.Tick: it records the elapsed time and lease renewals, and evicts old message ids. It returns the same
// response as an expiry that had no effect.
func tick(b *batch, t *command.Tick) (*kvpb.LeaseRevokeResponse, error) {
	if err := capability.ElapsedTime.Require(b.roster, "a tick"); err != nil {
		return nil, err
	}
	m := b.m
	if t.GetElapsedMillis() > m.elapsed {
		m.elapsed = t.ElapsedMillis
		b.Muts = append(b.Muts, b.Row(stored.ElapsedKey, nil, uint64(m.elapsed)))
	}
	m.digest.Tagged('E', m.elapsed)
	for _, id := range t.GetRenewed() {
		l, found, err := b.Rows.Lease(id)
		if err != nil {
			return nil, err
		} else if found {
			l.Since = m.elapsed
			b.PutLease(id, &l)
			m.digest.Tagged('N', id)
			b.renewed = append(b.renewed, timerOfLease(id, &l))
		}
	}
	b.ids.Forget(t.GetForgetIdsBefore(), b.roster)
	return &kvpb.LeaseRevokeResponse{Revision: b.meta.Revision}, nil
}
