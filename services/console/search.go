package console

import (
	"bytes"
	"strings"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
	"github.com/kvorum/kvorum/services/console/internal/display"
)

// scan reads keys in order, up to a number of keys and of bytes.
type scan struct {
	keysLeft, bytesLeft int
	values              bool

	Keys int64  // the number of keys that were read
	Next string // the key to continue from; "" if none is left
}

func newScan(values bool) *scan {
	return &scan{keysLeft: scanKeysMax, bytesLeft: scanBytesMax, values: values}
}

// run calls take with the keys in the ranges, starting at from, until take returns false or a limit is reached.
func (s *scan) run(v *visit, ranges []keyspace.Range, from string, take func(*kvpb.KeyValue) bool) error {
	for _, r := range ranges {
		for r = r.Intersect(keyspace.Range{Lower: []byte(from)}); !r.Empty(); {
			req, page := &kvpb.RangeRequest{KeysOnly: !s.values, Limit: int64(s.keysLeft) + 1, MaxBytes: scanPageBytes}, new(kvpb.RangeResponse)
			req.Key, req.RangeEnd = bounds(r)
			if err := v.Call(v.ctx, api.SubjectRange, req, page); err != nil {
				return err
			}
			for _, kv := range page.GetKvs() {
				if s.keysLeft <= 0 || s.bytesLeft <= 0 || !take(kv) {
					s.Next = string(kv.GetKey())
					return nil
				}
				s.Keys, s.keysLeft, s.bytesLeft = s.Keys+1, s.keysLeft-1, s.bytesLeft-len(kv.GetKey())-len(kv.GetValue())
				r.Lower = kv.GetKey()
			}
			if !page.GetMore() || len(page.GetKvs()) == 0 {
				break
			}
			r.Lower = []byte(after(string(r.Lower)))
		}
	}
	return nil
}

// found is a page of the keys that contain a text.
type found struct {
	*scan
	Entries []entry
	Limited bool // the user may not read all keys of the prefix
}

// search finds a text in keys, and in values if the scan reads them. It ignores case.
func search(v *visit, s *scan, prefix, from, text string) (*found, error) {
	r, err := v.rights()
	if err != nil {
		return nil, err
	}
	ranges, limited := r.below(prefix)
	f, wanted := &found{scan: s, Limited: limited}, []byte(strings.ToLower(text))
	return f, s.run(v, ranges, from, func(kv *kvpb.KeyValue) bool {
		if !bytes.Contains(bytes.ToLower(kv.GetKey()), wanted) && !bytes.Contains(bytes.ToLower(kv.GetValue()), wanted) {
			return true
		}
		if len(f.Entries) == entriesMax {
			return false
		}
		key := string(kv.GetKey())
		f.Entries = append(f.Entries, entry{Name: key, Key: key, KV: client.KeyValue{Lease: kv.GetLease(), TTL: display.Millis(kv.GetTtlMillis())}, Shown: display.PreviewOf(kv.GetValue())})
		return true
	})
}
