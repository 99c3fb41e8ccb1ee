package buckets

import (
	"cmp"
	"encoding/binary"
	"encoding/json"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// defaultWindowMillis is JetStream's default duplicate window.
const defaultWindowMillis = 120_000

// duplicateWindow returns for how many nanoseconds a bucket remembers the duplicate_id of a write. It is the duplicate window
// that the KeyValue API reports for the bucket.
func duplicateWindow(b *kvpb.Bucket) int64 {
	var config struct {
		Name   string `json:"name"`
		Window int64  `json:"duplicate_window"`
	}
	if json.Unmarshal(b.Settings.GetConfig(), &config) == nil && config.Name == "KV_"+b.Name && config.Window > 0 {
		return config.Window
	}
	return min(cmp.Or(b.Settings.GetTtlMillis(), defaultWindowMillis), defaultWindowMillis) * 1e6
}

// DuplicateID returns the message id under which the state remembers a write, and for how many nanoseconds. The id is empty if r
// is nil, has no duplicate_id, or its bucket does not exist. The id starts with a byte that cannot occur in a header, so it
// differs from every Nats-Msg-Id:
//
//	'\n' | id of the bucket 8 | duplicate_id
func (all Set) DuplicateID(r *kvpb.BucketWriteRequest) (id string, window int64) {
	if len(r.GetDuplicateId()) == 0 {
		return "", 0
	}
	b := all.live(string(api.BucketOf(r.Key)))
	if b == nil {
		return "", 0
	}
	return string(binary.BigEndian.AppendUint64([]byte{'\n'}, b.Id)) + string(r.DuplicateId), b.window
}
