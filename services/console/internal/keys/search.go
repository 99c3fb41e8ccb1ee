package keys

import (
	"bytes"
	"strings"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console/internal/display"
	"github.com/kvorum/kvorum/services/console/internal/page"
)

// found is a page of the keys that contain a text.
type found struct {
	*page.Scan
	Entries []entry
	Limited bool // the user may not read all keys of the prefix
}

// search finds a text in keys, and in values if the scan reads them. It ignores case.
func search(v *page.Visit, s *page.Scan, prefix, from, text string) (*found, error) {
	r, err := v.Rights()
	if err != nil {
		return nil, err
	}
	ranges, limited := r.Below(prefix)
	f, wanted := &found{Scan: s, Limited: limited}, []byte(strings.ToLower(text))
	return f, s.Run(v, ranges, from, func(kv *kvpb.KeyValue) bool {
		if !bytes.Contains(bytes.ToLower(kv.GetKey()), wanted) && !bytes.Contains(bytes.ToLower(kv.GetValue()), wanted) {
			return true
		}
		if len(f.Entries) == page.EntriesMax {
			return false
		}
		key := string(kv.GetKey())
		f.Entries = append(f.Entries, entry{Name: key, Key: key, KV: client.KeyValue{Lease: kv.GetLease(), TTL: display.Millis(kv.GetTtlMillis())}, Shown: display.PreviewOf(kv.GetValue())})
		return true
	})
}
