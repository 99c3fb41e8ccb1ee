package consumer

import (
	"cmp"
	"errors"

	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/internal/protocol/protoparts"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// These are the field numbers of kvpb.BucketEntriesResponse and of the messages in it. Fields that no delivery needs are skipped.
const (
	pageRevision, pageEntries, pageMore, pageCount, pageBucketID = 1, 2, 3, 4, 5
	entryEvent, entryValueBytes                                  = 1, 2
	eventType, eventKV, eventSub, eventExpired, eventPurged      = 1, 2, 4, 6, 7
)

// storedPage is a decoded kvpb.BucketEntriesResponse.
type storedPage struct {
	page
	revision, count int64
	bucketID        uint64
}

// decodePage decodes a kvpb.BucketEntriesResponse directly into entries, which costs a fraction of building its messages first.
// The values share memory with b.
func decodePage(bucket string, b []byte) (p storedPage, err error) {
	all := make([]jsapi.Entry, protoparts.Count(b, pageEntries))
	p.entries = make([]*jsapi.Entry, 0, len(all))
	var kv kvpb.KeyValue
	r := protoparts.NewReader(b)
	for err == nil && r.Next() {
		switch r.Number {
		case pageRevision:
			p.revision = r.Int
		case pageMore:
			p.more = r.Int != 0
		case pageCount:
			p.count = r.Int
		case pageBucketID:
			p.bucketID = uint64(r.Int)
		case pageEntries:
			e := &all[len(p.entries)]
			p.entries = append(p.entries, e)
			*e, err = decodeEntry(bucket, r.Bytes, &kv)
		}
	}
	if err = cmp.Or(err, r.Err()); err != nil {
		return storedPage{}, api.Errorf(api.KindInternal, "the store's response is not a page of entries: %v", err)
	}
	return p, nil
}

// decodeEntry decodes a kvpb.BucketEntry. It overwrites kv, which saves an allocation for each entry.
func decodeEntry(bucket string, b []byte, kv *kvpb.KeyValue) (e jsapi.Entry, err error) {
	var valueBytes int64
	kv.Key = nil // in case the entry has no key-value
	event := kvpb.Event{Kv: kv}
	r := protoparts.NewReader(b)
	for err == nil && r.Next() {
		switch r.Number {
		case entryEvent:
			err = decodeEvent(r.Bytes, &event)
		case entryValueBytes:
			valueBytes = r.Int
		}
	}
	if err = cmp.Or(err, r.Err()); err != nil {
		return e, err
	}
	if len(event.Kv.Key) < len(bucket)+len("//") {
		return e, errors.New("a key is not in the bucket")
	}
	e = jsapi.EntryOf(bucket, &event)
	e.ValueBytes = valueBytes
	return e, nil
}

func decodeEvent(b []byte, e *kvpb.Event) (err error) {
	r := protoparts.NewReader(b)
	for err == nil && r.Next() {
		switch r.Number {
		case eventType:
			e.Type = kvpb.Event_Type(r.Int)
		case eventKV:
			err = protoparts.DecodeKeyValue(r.Bytes, e.Kv)
		case eventSub:
			e.Sub = r.Int
		case eventExpired:
			e.Expired = r.Int != 0
		case eventPurged:
			e.Purged = r.Int != 0
		}
	}
	return cmp.Or(err, r.Err())
}
