package page

import (
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// Scan reads keys in order, up to a number of keys and of bytes.
type Scan struct {
	KeysLeft, BytesLeft int
	Values              bool

	Keys int64  // the number of keys that were read
	Next string // the key to continue from; "" if none is left
}

func NewScan(values bool) *Scan {
	return &Scan{KeysLeft: scanKeysMax, BytesLeft: scanBytesMax, Values: values}
}

// Run calls take with the keys in the ranges, starting at from, until take returns false or a limit is reached.
func (s *Scan) Run(v *Visit, ranges []keyspace.Range, from string, take func(*kvpb.KeyValue) bool) error {
	for _, r := range ranges {
		for r = r.Intersect(keyspace.Range{Lower: []byte(from)}); !r.Empty(); {
			req, page := &kvpb.RangeRequest{KeysOnly: !s.Values, Limit: int64(s.KeysLeft) + 1, MaxBytes: scanPageBytes}, new(kvpb.RangeResponse)
			req.Key, req.RangeEnd = Bounds(r)
			if err := v.Call(v.Ctx, api.SubjectRange, req, page); err != nil {
				return err
			}
			for _, kv := range page.GetKvs() {
				if s.KeysLeft <= 0 || s.BytesLeft <= 0 || !take(kv) {
					s.Next = string(kv.GetKey())
					return nil
				}
				s.Keys, s.KeysLeft, s.BytesLeft = s.Keys+1, s.KeysLeft-1, s.BytesLeft-len(kv.GetKey())-len(kv.GetValue())
				r.Lower = kv.GetKey()
			}
			if !page.GetMore() || len(page.GetKvs()) == 0 {
				break
			}
			r.Lower = []byte(KeyAfter(string(r.Lower)))
		}
	}
	return nil
}

// EndOf returns the first key after all keys with a prefix, or "" if there is no such key.
func EndOf(prefix string) string { return string(keyspace.Prefix([]byte(prefix)).Upper) }

// KeyAfter returns the smallest possible key that follows a key, or "" if there is none.
func KeyAfter(key string) string {
	if len(key) < api.MaxKeyBytes {
		return key + "\x00"
	}
	return EndOf(key)
}
