package backuppages

import (
	"bytes"
	"errors"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// fewKeys is the number of keys up to which the buffer for a whole page is not allocated in advance.
const fewKeys = 1000

func (w *pageWriter) keys() (next []byte, err error) {
	if w.q.head.Count > fewKeys {
		w.buf = slices.Grow(w.buf, w.max+w.max/16)
	}
	var subs []int64
	more := func(key []byte) bool {
		if len(w.buf)+2*len(subs) >= w.max {
			next = bytes.Clone(key)
		}
		return next == nil
	}
	err = w.state.Keys(w.q.from, more, func(kv *kvpb.KeyValue, sub int64) {
		w.key(kv)
		subs = append(subs, sub)
	})
	return next, errors.Join(err, w.Add(&kvpb.BackupPage{Subs: subs}))
}

// The numbers of kvpb.KeyValue's fields, and that of BackupPage.kvs.
const (
	fieldKey protowire.Number = iota + 1
	fieldValue
	fieldCreate
	fieldMod
	fieldVersion
	fieldLease
	fieldTTL
	fieldTime
	fieldAuthor
	fieldNote
	fieldBucketOwned
	fieldOwnTTL

	fieldKvs = 6
)

// key appends a kvpb.KeyValue to the page. It encodes the protobuf by hand, with the value last, so that the value is copied only
// once.
func (w *pageWriter) key(kv *kvpb.KeyValue) {
	b := protowire.AppendBytes(protowire.AppendTag(w.scratch[:0], fieldKey, protowire.BytesType), kv.Key)
	for i, v := range [...]int64{kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease, kv.TtlMillis, kv.TimeNanos} {
		if v != 0 {
			b = protowire.AppendVarint(protowire.AppendTag(b, fieldCreate+protowire.Number(i), protowire.VarintType), uint64(v))
		}
	}
	for i, text := range [...]string{kv.Author, kv.Note} {
		if text != "" {
			b = protowire.AppendString(protowire.AppendTag(b, fieldAuthor+protowire.Number(i), protowire.BytesType), text)
		}
	}
	if kv.BucketOwned {
		b = protowire.AppendVarint(protowire.AppendTag(b, fieldBucketOwned, protowire.VarintType), 1)
	}
	if kv.OwnTtlMillis != 0 {
		b = protowire.AppendVarint(protowire.AppendTag(b, fieldOwnTTL, protowire.VarintType), uint64(kv.OwnTtlMillis))
	}
	b = protowire.AppendVarint(protowire.AppendTag(b, fieldValue, protowire.BytesType), uint64(len(kv.Value)))
	w.scratch = b
	w.buf = protowire.AppendTag(w.buf, fieldKvs, protowire.BytesType)
	w.buf = protowire.AppendVarint(w.buf, uint64(len(b)+len(kv.Value)))
	w.buf = append(append(w.buf, b...), kv.Value...)
}
