package backuppages

import (
	"cmp"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/internal/protocol/deleterun"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Fingerprints is a RestoreTarget that verifies a backup without building a state. It keeps no keys or values, only 16 bytes for each
// key, and a map entry for each key that has a lease or is changed by an event.
type Fingerprints struct {
	base      []keyState        // one element for each of the backup's keys
	sorted    bool              // base is sorted by hash, so no more keys may be added
	changed   map[uint64]uint64 // the fingerprints of the keys that events have changed, by the key's hash; overrides base
	leaseOf   map[uint64]int64  // the lease of each key that has one, by the key's hash
	leaseKeys map[int64]int
}

// keyState is a key's hash and the fingerprint of its version.
type keyState struct{ hash, fingerprint uint64 }

// absentKey is the fingerprint of a key that does not exist.
const absentKey = 0

// fingerprint combines a key's create revision and version.
func fingerprint(create, version int64) uint64 {
	const spread = 0x9e3779b97f4a7c15 // odd, so distinct revisions stay distinct
	return uint64(create)*spread + uint64(version)
}

// Begin implements RestoreTarget.
func (f *Fingerprints) Begin(int64) {
	f.changed, f.leaseOf, f.leaseKeys = map[uint64]uint64{}, map[uint64]int64{}, map[int64]int{}
}

// Keys implements RestoreTarget.
func (f *Fingerprints) Keys(p *kvpb.BackupPage) error {
	for _, kv := range p.Kvs {
		hash := xxhash.Sum64(kv.Key)
		if err := f.attach(hash, kv.Lease); err != nil {
			return KeyError(kv, err)
		}
		f.base = append(f.base, keyState{hash, fingerprint(kv.CreateRevision, kv.Version)})
	}
	return nil
}

// Part implements RestoreTarget.
func (f *Fingerprints) Part(_ int, _ *kvpb.BackupPage, verify func(feature.Keys) error) error {
	return verify(func(key []byte, create, version int64) (bool, error) {
		return f.find(xxhash.Sum64(key)) == fingerprint(create, version), nil
	})
}

// Revisions implements RestoreTarget.
func (f *Fingerprints) Revisions(revisions []Revision) error {
	for _, r := range revisions {
		for _, e := range r.Events {
			if err := f.event(e); err != nil {
				return err
			}
		}
	}
	return nil
}

// Leases implements RestoreTarget.
func (f *Fingerprints) Leases(leases []*kvpb.BackupLease) error {
	for _, l := range leases {
		if l.TtlMillis == 0 && f.leaseKeys[l.Id] > 0 {
			return LeaseError(l.Id)
		}
	}
	return nil
}

// Replay implements RestoreTarget.
func (*Fingerprints) Replay(*command.Command, *kvpb.BackupPage) error { return nil }

// unpacked applies one delete from a packed run of deletes (see package deleterun). The deleted key must exist, because a run
// never contains a bucket's marker for an absent key.
func (f *Fingerprints) unpacked(e *kvpb.Event) error {
	if f.find(xxhash.Sum64(e.Kv.Key)) == absentKey {
		return MismatchError(e.Kv)
	}
	return f.event(e)
}

// event applies an event if it fits the key's previous version.
func (f *Fingerprints) event(e *kvpb.Event) error {
	if deleterun.Is(e) {
		return deleterun.Each([]*kvpb.Event{e}, f.unpacked)
	}
	kv, hash := e.Kv, xxhash.Sum64(e.Kv.Key)
	prev := f.find(hash)
	created := prev == absentKey && kv.CreateRevision == kv.ModRevision && kv.Version == 1
	updated := prev != absentKey && prev == fingerprint(kv.CreateRevision, kv.Version-1)
	switch {
	case e.Type == kvpb.Event_DELETE && prev != absentKey, MarksAbsentKey(e):
		f.changed[hash] = absentKey
		return f.attach(hash, 0)
	case e.Type == kvpb.Event_PUT && (created || updated):
		f.changed[hash] = fingerprint(kv.CreateRevision, kv.Version)
		if err := f.attach(hash, kv.Lease); err != nil {
			return KeyError(kv, err)
		}
		return nil
	}
	return MismatchError(kv)
}

func (f *Fingerprints) find(hash uint64) uint64 {
	if changed, ok := f.changed[hash]; ok {
		return changed
	}
	if !f.sorted {
		f.sorted = true
		slices.SortFunc(f.base, func(a, b keyState) int { return cmp.Compare(a.hash, b.hash) })
	}
	if i, ok := slices.BinarySearchFunc(f.base, hash, func(k keyState, hash uint64) int { return cmp.Compare(k.hash, hash) }); ok {
		return f.base[i].fingerprint
	}
	return absentKey
}

// attach moves a key to a lease, 0 for none.
func (f *Fingerprints) attach(hash uint64, lease int64) error {
	if old := f.leaseOf[hash]; old != 0 {
		delete(f.leaseOf, hash)
		f.leaseKeys[old]--
		if f.leaseKeys[old] == 0 {
			delete(f.leaseKeys, old)
		}
	}
	if lease == 0 {
		return nil
	}
	f.leaseOf[hash] = lease
	f.leaseKeys[lease]++
	if f.leaseKeys[lease] > api.MaxLargeLeaseKeys {
		return api.Errorf(api.KindTooLarge, "lease %016x has more than %d keys", uint64(lease), api.MaxLargeLeaseKeys)
	}
	return nil
}
