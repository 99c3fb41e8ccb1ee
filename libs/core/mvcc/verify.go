package mvcc

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Verifier accepts exactly the backups that a Loader accepts, without building a state.
// It keeps no keys or values: 16 bytes for each key, and a map entry for each key that has
// a lease or is changed by an event. The zero value is ready to use.
type Verifier struct {
	backupOrder
	revision int64

	base      []keyState        // of the keys
	sorted    bool              // base, by hash: no more keys may come
	changed   map[uint64]uint64 // fingerprints by hash; overrides base
	leaseOf   map[uint64]int64  // by hash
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

// Add verifies the next page.
func (v *Verifier) Add(p *kvpb.BackupPage) error {
	if !v.begun {
		v.revision = p.Revision
		v.changed, v.leaseOf, v.leaseKeys = map[uint64]uint64{}, map[uint64]int64{}, map[int64]int{}
	}
	if err := v.page(p); err != nil {
		return err
	}
	for _, l := range p.Leases {
		if err := checkLoadedLease(l.Id, l.TtlMillis); err != nil {
			return err
		}
	}
	for _, kv := range p.Kvs {
		if err := v.key(kv, v.revision); err != nil {
			return err
		}
		hash := xxhash.Sum64(kv.Key)
		if err := v.put(hash, kv); err != nil {
			return err
		}
		v.base = append(v.base, keyState{hash, fingerprint(kv.CreateRevision, kv.Version)})
	}
	if err := v.retained(p, v.revision, v.live); err != nil {
		return err
	}
	if err := v.events(p.Events); err != nil {
		return err
	}
	if _, err := checkEntries(p); err != nil {
		return err
	}
	for _, l := range finalLeases(p) {
		if l.TtlMillis == 0 && v.leaseKeys[l.Id] > 0 {
			return errEndedLeaseHasKeys(l.Id)
		}
	}
	return checkPageRevision(p, v.revision)
}

// Complete reports whether the pages so far can be restored. More may be added afterwards.
func (v *Verifier) Complete() error {
	if err := v.complete(); err != nil || v.auth == nil {
		return err
	}
	_, _, err := restoredAuth(v.auth)
	return err
}

func (v *Verifier) events(events []*kvpb.Event) error {
	if len(events) == 0 {
		return nil
	}
	v.followed = true
	touched := map[uint64]bool{} // by the current revision
	for _, e := range events {
		kv, revision := e.GetKv(), v.revision+1
		hash := xxhash.Sum64(kv.GetKey())
		switch {
		case kv.GetModRevision() != revision:
			return errEventRevision(kv, revision)
		case touched[hash]:
			return errChangedTwice(kv, revision)
		}
		if err := cmp.Or(checkLoadedStamp(kv), v.event(hash, e)); err != nil {
			return err
		}
		if touched[hash] = true; e.Last {
			v.revision, touched = revision, map[uint64]bool{}
		}
	}
	if len(touched) > 0 {
		return errPartialRevision(v.revision + 1)
	}
	return nil
}

// event applies an event if it fits the key's previous version.
func (v *Verifier) event(hash uint64, e *kvpb.Event) error {
	kv, prev := e.Kv, v.find(hash)
	created := prev == absentKey && kv.CreateRevision == kv.ModRevision && kv.Version == 1
	updated := prev != absentKey && prev == fingerprint(kv.CreateRevision, kv.Version-1)
	switch {
	case e.Type == kvpb.Event_DELETE && prev != absentKey, marksAbsentKey(e):
		v.changed[hash] = absentKey
		return v.attach(hash, 0)
	case e.Type == kvpb.Event_PUT && (created || updated):
		v.changed[hash] = fingerprint(kv.CreateRevision, kv.Version)
		return v.put(hash, kv)
	}
	return errEventMismatch(kv, kv.ModRevision)
}

func (v *Verifier) live(key []byte) (uint64, error) { return v.find(xxhash.Sum64(key)), nil }

func (v *Verifier) find(hash uint64) uint64 {
	if f, ok := v.changed[hash]; ok {
		return f
	}
	if !v.sorted {
		v.sorted = true
		slices.SortFunc(v.base, func(a, b keyState) int { return cmp.Compare(a.hash, b.hash) })
	}
	if i, ok := slices.BinarySearchFunc(v.base, hash, func(k keyState, hash uint64) int { return cmp.Compare(k.hash, hash) }); ok {
		return v.base[i].fingerprint
	}
	return absentKey
}

func (v *Verifier) put(hash uint64, kv *kvpb.KeyValue) error {
	if err := errors.Join(checkLoadedPut(kv), v.attach(hash, kv.Lease)); err != nil {
		return fmt.Errorf("the key %q of the backup: %w", kv.Key, err)
	}
	return nil
}

// attach moves a key to a lease, 0 for none.
func (v *Verifier) attach(hash uint64, lease int64) error {
	if old := v.leaseOf[hash]; old != 0 {
		delete(v.leaseOf, hash)
		if v.leaseKeys[old]--; v.leaseKeys[old] == 0 {
			delete(v.leaseKeys, old)
		}
	}
	if lease == 0 {
		return nil
	}
	v.leaseOf[hash] = lease
	if v.leaseKeys[lease]++; v.leaseKeys[lease] > defaultLimits.leaseKeys {
		return api.Errorf(api.KindTooLarge, "lease %016x has more than %d keys", uint64(lease), defaultLimits.leaseKeys)
	}
	return nil
}
