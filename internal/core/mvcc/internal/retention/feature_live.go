package retention

import "github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"

// liveRecords shows the keys of the state machine to a Reader or Writer. It implements liveSource.
type liveRecords struct{ feature.State }

// versionOf converts a record. The version shares its key and value.
func versionOf(r *feature.Record) *Version {
	return &Version{
		Key: r.Key, Mod: r.Mod, Sub: r.Sub, Create: r.Create, Version: r.Version, Lease: r.Lease, TTL: r.TTL,
		Size: r.Size, Value: r.Value, Time: r.Time, Author: r.Author, Note: r.Note,
		Deleted: r.Deleted, Expired: r.Expired, Purged: r.Purged, Owned: r.Owned,
	}
}

// LiveVersion returns the live record of a key as a version, or nil if the key does not exist.
func LiveVersion(s feature.State, key []byte) (*Version, error) {
	r, found, err := s.Record(key)
	if err != nil || !found {
		return nil, err
	}
	return versionOf(&r), nil
}

func (l liveRecords) Get(key []byte) (*Version, error) {
	v, err := LiveVersion(l.State, key)
	if v != nil && len(v.Value) > InlineBytes {
		v.Value = nil // drop a large value: a read keeps many versions, and charges its budget for values only later
	}
	return v, err
}

func (l liveRecords) Replaced(key []byte, brief bool) (*Version, error) {
	r, found, err := l.State.Replaced(key, brief)
	if err != nil || !found {
		return nil, err
	}
	return versionOf(&r), nil
}

func (l liveRecords) Scan(key, end []byte, fn func(*Version) (bool, error)) error {
	return l.State.Scan(key, end, func(r feature.Record) (bool, error) { return fn(versionOf(&r)) })
}

func (l liveRecords) Check() error { return l.Spend(0) }
