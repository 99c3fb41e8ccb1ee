package audit

import (
	"encoding/json"
	"testing"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/node/wire"
)

// An alarm stops the writes of all users, so it must not look like a change of addresses.
func TestAlarmIsRecorded(t *testing.T) {
	for want, ask := range map[string]*kvpb.MemberUpdateRequest{
		`{"raise_alarm":true}`: {RaiseAlarm: true}, `{"name":"a","clear_alarm":true}`: {Name: "a", ClearAlarm: true},
	} {
		var r logRecord
		r.addTarget(ask)
		if got, err := json.Marshal(r.Member); err != nil || string(got) != want {
			t.Errorf("got %s, %v, want %s", got, err, want)
		}
	}
}

func TestGetByRevisionNamesItsKey(t *testing.T) {
	var r logRecord
	found := &kvpb.BucketGetResponse{Entry: &kvpb.BucketEntry{Event: &kvpb.Event{Kv: &kvpb.KeyValue{Key: []byte("/b/k")}}}}
	r.Describe(&wire.Request{Ask: &kvpb.BucketGetRequest{Bucket: "b", Revision: 2}}, wire.Answer{Response: found})
	if len(r.Reads) != 1 || r.Reads[0] != "/b/k" {
		t.Errorf("reads: %q", r.Reads)
	}
}
