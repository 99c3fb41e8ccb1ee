package client

import (
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
)

// KeyValue is one key as of one revision.
type KeyValue struct {
	Key            string
	Value          []byte
	CreateRevision int64         // of the put that created it
	ModRevision    int64         // of its last put
	Version        int64         // puts since its creation, 1 on creation
	Lease          int64         // 0: none
	TTL            time.Duration // its own time to live, 0 for none

	// Time, Author and Note describe the revision ModRevision. They are empty for revisions
	// from before cluster version 3, and in the result of the put itself.
	Time   time.Time // by the cluster's clock, in UTC
	Author string    // the authenticated user; empty without authentication, and for expiry
	Note   string    // see WithNote

	// BucketOwned says that the key was created through a KeyValue bucket, and is deleted with it.
	// Only ListAt reports it, so that a program can restore a deleted key: see WithBucketOwned.
	BucketOwned bool
	// NeverExpires says that the key was put through a KeyValue bucket with "Nats-TTL: never", so it stays whatever
	// time to live the bucket gets. Only ListAt reports it, and not for the versions before the compacted revision.
	// The option NeverExpires sets it.
	NeverExpires bool

	// Folder says that Key is the name of a folder, and that the other fields are empty: see Folders.
	Folder bool
}

// Ephemeral reports whether the key has a lease or a time to live. Such a key belongs to a
// running program, and is not configuration.
func (kv KeyValue) Ephemeral() bool { return kv.Lease != 0 || kv.TTL != 0 }

// Proto is kv as a message.
func (kv KeyValue) Proto() *kvpb.KeyValue {
	return &kvpb.KeyValue{
		Key: []byte(kv.Key), Value: kv.Value, CreateRevision: kv.CreateRevision,
		ModRevision: kv.ModRevision, Version: kv.Version, Lease: kv.Lease, TtlMillis: kv.TTL.Milliseconds(),
		TimeNanos: nanosOf(kv.Time), Author: kv.Author, Note: kv.Note, Folder: kv.Folder,
	}
}

// timeOf converts a time of the protocol, where 0 means none.
func timeOf(nanos int64) time.Time {
	if nanos == 0 {
		return time.Time{}
	}
	return time.Unix(0, nanos).UTC()
}

// nanosOf is the inverse of timeOf.
func nanosOf(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixNano()
}

func keyValueOf(kv *kvpb.KeyValue) KeyValue {
	return KeyValue{
		Key: string(kv.GetKey()), Value: kv.GetValue(), CreateRevision: kv.GetCreateRevision(),
		ModRevision: kv.GetModRevision(), Version: kv.GetVersion(), Lease: kv.GetLease(),
		TTL: millis(kv.GetTtlMillis()), Time: timeOf(kv.GetTimeNanos()), Author: kv.GetAuthor(), Note: kv.GetNote(),
		Folder: kv.GetFolder(),
	}
}

func keyValuesOf(kvs []*kvpb.KeyValue) []KeyValue {
	list := make([]KeyValue, len(kvs))
	for i, kv := range kvs {
		list[i] = keyValueOf(kv)
	}
	return list
}

// optional is nil where there is no kv.
func optional(kv *kvpb.KeyValue) *KeyValue {
	if kv == nil {
		return nil
	}
	k := keyValueOf(kv)
	return &k
}

// Event is one committed change of one key.
type Event struct {
	// Delete tells a delete from a put. A delete's KV has the key, and the ModRevision,
	// Time, Author and Note of the revision that deleted it.
	Delete bool
	// Expired tells a delete because a lease or a time to live ran out.
	Expired bool
	// Purged says that a put lacks its value, because that was purged. Only Versions returns such events.
	Purged bool
	KV     KeyValue
	// Prev is the state before, where it was asked for and is not compacted.
	Prev *KeyValue
	// Position is the event's place in the history of the store.
	Position api.Position
}

// Created tells a put that made the key.
func (e Event) Created() bool { return !e.Delete && e.KV.CreateRevision == e.KV.ModRevision }

// Proto is e as a message.
func (e Event) Proto() *kvpb.Event {
	m := &kvpb.Event{Kv: e.KV.Proto(), Sub: e.Position.Sub, Expired: e.Expired, Purged: e.Purged}
	if e.Delete {
		m.Type = kvpb.Event_DELETE
	}
	if e.Prev != nil {
		m.PrevKv = e.Prev.Proto()
	}
	return m
}

func eventOf(e *kvpb.Event) Event {
	return Event{
		Delete:   e.GetType() == kvpb.Event_DELETE,
		Expired:  e.GetExpired(),
		Purged:   e.GetPurged() && e.GetType() == kvpb.Event_PUT,
		KV:       keyValueOf(e.GetKv()),
		Prev:     optional(e.GetPrevKv()),
		Position: position.Of(e),
	}
}
