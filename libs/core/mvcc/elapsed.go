package mvcc

import (
	"encoding/binary"
	"fmt"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/row"
	"github.com/kvorum/kvorum/libs/core/roster"
	"github.com/kvorum/kvorum/libs/core/store"
)

// The elapsed time of package lease is one row, from the first command.Tick on. The rows of leases and of
// times to live have its value at their start, unless that is 0. The digest has a tick as
//
//	'E' | elapsed 8 | for each lease that exists: 'N' | id 8
var elapsedKey = []byte{prefixElapsed}

func readElapsed(view store.View) (int64, error) {
	var millis [1]uint64
	_, err := row.Get(view, elapsedKey, millis[:], nil)
	return int64(millis[0]), err
}

// appendSince appends the start of a timer to the tail of a row.
func appendSince(tail []byte, since int64) []byte {
	if since == 0 {
		return tail
	}
	return binary.BigEndian.AppendUint64(tail, uint64(since))
}

// ttlSince decodes the tail of the row of a time to live.
func ttlSince(stateKey, tail []byte) (int64, error) {
	switch len(tail) {
	case 0:
		return 0, nil
	case 8:
		return int64(binary.BigEndian.Uint64(tail)), nil
	}
	return 0, fmt.Errorf("%w: row %q has a tail of %d bytes", store.ErrCorrupt, stateKey, len(tail))
}

// readTTLSince returns the start of a key's timer.
func readTTLSince(view store.View, key []byte) (int64, error) {
	stateKey, tail := appendTTLKey(nil, key), []byte(nil)
	if _, err := row.Get(view, stateKey, make([]uint64, 2), &tail); err != nil {
		return 0, err
	}
	return ttlSince(stateKey, tail)
}

func checkTick(t *command.Tick) *api.Error {
	if t.GetElapsedMillis() < 0 || t.GetElapsedMillis() > api.MaxLeaseMillis || len(t.GetRenewed()) > api.MaxKeepAliveIDs {
		return api.Errorf(api.KindBadRequest, "a tick has an elapsed time out of range, or more than %d leases", api.MaxKeepAliveIDs)
	}
	return nil
}

// tick applies a command.Tick. Its response is that of an expiry without effect.
func tick(b *batch, t *command.Tick) (*kvpb.LeaseRevokeResponse, error) {
	if err := roster.Require(b.roster, roster.Version5, "a tick"); err != nil {
		return nil, err
	}
	m := b.m
	if t.GetElapsedMillis() > m.elapsed {
		m.elapsed = t.ElapsedMillis
		b.muts = append(b.muts, b.row(elapsedKey, nil, uint64(m.elapsed)))
	}
	m.digest.tagged('E', m.elapsed)
	for _, id := range t.GetRenewed() {
		l, found, err := b.rows.lease(id)
		if err != nil {
			return nil, err
		} else if found {
			l.since = m.elapsed
			b.putLease(id, &l)
			m.digest.tagged('N', id)
			b.renewed = append(b.renewed, l.timer(id))
		}
	}
	b.ids.forget(t.GetForgetIdsBefore(), b.roster)
	return &kvpb.LeaseRevokeResponse{Revision: b.meta.revision}, nil
}

func (d *digest) tagged(tag byte, n int64) {
	d.buf = append(d.buf, tag)
	d.words(uint64(n))
}
