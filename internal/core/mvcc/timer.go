package mvcc

import (
	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mutant"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Timer tells whoever keeps time of a lease or of a key with a time to live of
// its own; exactly one of Lease and Key is set. The state holds times to live
// and generations, never deadlines: those are the leader's.
//
// A Timer that is not Gone replaces whatever was told of the same lease or key
// before, and its time to live begins anew.
type Timer struct {
	Lease     int64
	Key       []byte
	TTLMillis int64 // 0 where it is Gone
	// Generation goes into the command.Expire that ends it: the TS of the grant
	// of a lease, the revision of the put that began a key's time to live.
	Generation uint64
	Gone       bool // revoked, deleted or put without a time to live; the Generation of a key is then its last mod revision
	// Since is Published.ElapsedMillis as of its start or its last recorded renewal.
	Since int64
	// AlsoGone are further keys whose timers a large delete has ended: see Unlisted.
	AlsoGone []string
}

// keepTTL brings the index of times to live in line with a change of one key.
func (b *batch) keepTTL(key []byte, prev, now *stored.Record) {
	keepTTLSince(b, key, prev, now, stored.TTLStart{Generation: uint64(now.Mod), Since: b.m.elapsed})
}

func keepTTLSince(b *batch, key []byte, prev, now *stored.Record, start stored.TTLStart) {
	if now.TTL == 0 && prev.TTL == 0 {
		return
	}
	stateKey := stored.AppendTTLKey(b.Arena.Alloc(1+len(key)), key)
	if now.TTL == 0 {
		b.Muts = append(b.Muts, stored.Deletion(stateKey, b.Src.TS))
		b.timers = append(b.timers, Timer{Key: key, Generation: uint64(prev.Mod), Gone: true})
		return
	}
	b.Muts = append(b.Muts, b.Row(stateKey, stored.AppendSince(make([]byte, 0, 8), start.Since), uint64(now.TTL), start.Generation))
	b.timers = append(b.timers, Timer{Key: key, TTLMillis: now.TTL, Generation: start.Generation, Since: start.Since})
}

// ttlStarts returns a function that finds when the time to live of a key began, as of its first call. The key must have one.
func (b *batch) ttlStarts() func(key []byte) (stored.TTLStart, error) {
	var started map[string]stored.TTLStart // the rows of the batch's timers are not in its view
	return func(key []byte) (stored.TTLStart, error) {
		if started == nil {
			started = map[string]stored.TTLStart{}
			for _, t := range b.timers {
				started[string(t.Key)] = stored.TTLStart{Generation: t.Generation, Since: t.Since}
			}
		}
		if start, found := started[string(key)]; found {
			return start, nil
		}
		return stored.ReadTTLStart(b.Src.View, key)
	}
}

// expire deletes what has run out and is still what the proposer saw.
func (b *batch) expire(r *command.Expire) (*kvpb.LeaseRevokeResponse, error) {
	if r.Lease != 0 {
		l, found, err := b.Rows.Lease(r.Lease)
		if mutant.Is(mutant.ExpireAnyGeneration) {
			r = &command.Expire{Lease: r.Lease, Granted: uint64(l.Granted)}
		}
		if err != nil || !found || uint64(l.Granted) != r.Granted {
			return &kvpb.LeaseRevokeResponse{Revision: b.CurrentRevision()}, err
		}
		return b.endLease(r.Lease, &l, true)
	}
	resp, startOf := &kvpb.LeaseRevokeResponse{}, b.ttlStarts()
	for _, k := range r.Keys {
		prev, found, err := b.Src.Head(k.Key)
		if err != nil {
			return nil, err
		}
		same := prev.Mod == k.ModRevision
		if !same && prev.TTL > 0 && capability.AdditionsKeepDeadlines.In(b.roster) { // the later puts may all be additions
			start, err := startOf(k.Key)
			if err != nil {
				return nil, err
			}
			same = start.Generation == uint64(k.ModRevision)
		}
		same = same && (k.TtlMillis == 0 || k.TtlMillis == prev.TTL)
		if found && prev.TTL > 0 && (same || mutant.Is(mutant.ExpireAnyGeneration)) {
			if err := b.remove(k.Key, &prev, true); err != nil {
				return nil, err
			}
			resp.Deleted++
		}
	}
	resp.Revision = b.CurrentRevision()
	return resp, nil
}

// KeyGeneration returns Timer.Generation of a key, or 0 if the key has no time to live.
func (p *Published) KeyGeneration(key []byte) (uint64, error) {
	_, view, err := p.open()
	if err != nil {
		return 0, err
	}
	defer view.Close()
	start, err := stored.ReadTTLStart(view, key)
	return start.Generation, err
}

// Timers calls fn for every lease and every key that has a time to live, until
// fn fails, whose error it returns. Key is valid during the call only. Together
// with the Timers of what is applied after p they tell the same as all Timers
// since the beginning.
func (p *Published) Timers(fn func(Timer) error) error {
	_, view, err := p.open()
	if err != nil {
		return err
	}
	defer view.Close()
	err = stored.ScanLeases(view, 0, func(id int64, l *stored.Lease) (bool, error) {
		return true, fn(timerOfLease(id, l))
	})
	if err != nil {
		return err
	}
	var words [2]uint64
	var tail []byte
	return stored.ScanRows(view, []byte{stored.PrefixTTL}, []byte{stored.PrefixTTL + 1}, words[:], &tail, func(stateKey []byte) (bool, error) {
		since, err := stored.TTLSince(stateKey, tail)
		if err != nil {
			return false, err
		}
		return true, fn(Timer{Key: stateKey[1:], TTLMillis: int64(words[0]), Generation: words[1], Since: since})
	})
}
