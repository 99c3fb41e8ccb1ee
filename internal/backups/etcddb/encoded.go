package etcddb

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/protocol/protoparts"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// pageKVs is the field number of kvpb.BackupPage.Kvs.
const pageKVs = 6

// AddEncoded is like Add, for an encoded page. It is faster than decoding the page first, because it allocates no memory for each
// key.
func (w *writer) AddEncoded(page []byte) error {
	var others []byte
	r := protoparts.NewReader(page)
	for start := 0; r.Next(); start = len(page) - r.Len() {
		if r.Number != pageKVs {
			others = append(others, page[start:len(page)-r.Len()]...)
		}
	}
	var p kvpb.BackupPage
	if err := cmp.Or(r.Err(), proto.Unmarshal(others, &p)); err != nil {
		return err
	}
	var kv kvpb.KeyValue
	for r, i := protoparts.NewReader(page), 0; r.Next(); {
		if r.Number != pageKVs {
			continue
		}
		if err := protoparts.DecodeKeyValue(r.Bytes, &kv); err != nil {
			return err
		}
		if err := w.change(&kv, subRevision(&p, i), false); err != nil {
			return err
		}
		i++
	}
	return w.Add(&p)
}
