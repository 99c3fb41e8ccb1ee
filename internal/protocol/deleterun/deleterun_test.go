package deleterun

import (
	"fmt"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestRoundTrip(t *testing.T) {
	var want, packed, got []*kvpb.Event
	var p Packer
	for revision := range int64(2) {
		for sub := range int64(3000) {
			e := &kvpb.Event{Type: kvpb.Event_DELETE, Sub: sub, Last: sub == 2999, Expired: sub == 7, Kv: &kvpb.KeyValue{
				Key: fmt.Appendf(nil, "/a/long/prefix/%d", sub), ModRevision: 5 + revision, TimeNanos: 9, Author: "a", Note: "n",
			}}
			if sub == 1500 {
				e.Type = kvpb.Event_PUT
			}
			want, packed = append(want, e), p.Append(packed, e)
		}
	}
	err := Each(packed, func(e *kvpb.Event) error {
		got = append(got, e)
		return nil
	})
	if err != nil || !slices.EqualFunc(got, want, func(a, b *kvpb.Event) bool { return proto.Equal(a, b) }) || Count(packed) != 6000 {
		t.Errorf("%d events, counted as %d: %v", len(got), Count(packed), err)
	}
	if size := proto.Size(&kvpb.BackupPage{Events: packed}); size > 4*len(want) {
		t.Errorf("%d events take %d bytes", len(want), size)
	}
}

// Whatever is accepted has as many keys as it says, and is the same after packing it again.
func FuzzKeys(f *testing.F) {
	f.Add([]byte("\x00\x02ab\x01\x01c"), int64(2))
	f.Add([]byte("\x00\x02ab\x03\x01c"), int64(2))
	f.Add([]byte("\x00\x09ab"), int64(1))
	f.Add([]byte("\x00\x01a"), int64(2))
	f.Fuzz(func(t *testing.T, value []byte, count int64) {
		run := &kvpb.Event{Type: kvpb.Event_DELETE, Kv: &kvpb.KeyValue{Value: value, Version: count}}
		keys, err := Keys(run)
		if err != nil || len(value) == 0 {
			return
		}
		var p Packer
		var packed []*kvpb.Event
		for _, key := range keys {
			packed = p.Append(packed, deletion(run, key, 0))
		}
		if again, err := Keys(packed[0]); err != nil || int64(len(keys)) != count || !slices.EqualFunc(again, keys, slices.Equal) {
			t.Errorf("%q, then %q: %v", keys, again, err)
		}
	})
}
