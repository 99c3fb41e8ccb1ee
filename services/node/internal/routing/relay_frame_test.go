package routing

import (
	"reflect"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
)

var sampleRecords = []RelayRecord{
	{
		attempt: 1 << 40, Waited: 3 * time.Second, AddedID: "id", AddedIDFloor: 1 << 62, Subject: "kv.put.\xff", Reply: "_INBOX.a.1",
		Header: nats.Header{"Kv-Note": {"one", ""}, "other": {"\x00"}}, Data: []byte("value"), Charged: true,
	},
	{attempt: 2, Header: nats.Header{}, Data: []byte{}, Read: true},
}

func TestFrameKeepsItsRecords(t *testing.T) {
	frame := sampleRecords[1].appendTo(sampleRecords[0].appendTo(nil))
	for _, want := range sampleRecords {
		got, rest, err := cutRecord(frame)
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("got %+v, %v; want %+v", got, err, want)
		}
		frame = rest
	}
	if len(frame) > 0 {
		t.Errorf("%d bytes are left", len(frame))
	}
}

func TestTruncatedRecordIsRefused(t *testing.T) {
	frame := sampleRecords[0].appendTo(nil)
	for n := range frame {
		if got, _, err := cutRecord(frame[:n]); err == nil {
			t.Errorf("%d of %d bytes are read as %+v", n, len(frame), got)
		}
	}
}

func FuzzCutRecord(f *testing.F) {
	for _, r := range sampleRecords {
		f.Add(r.appendTo(nil))
	}
	f.Fuzz(func(t *testing.T, frame []byte) {
		r, rest, err := cutRecord(frame)
		if err != nil {
			return
		}
		if len(rest) >= len(frame) {
			t.Fatal("a record takes no bytes")
		}
		again, _, err := cutRecord(r.appendTo(nil))
		again.Waited = r.Waited // it may have overflowed
		if err != nil || !reflect.DeepEqual(again, r) {
			t.Fatalf("%+v is read back as %+v, %v", r, again, err)
		}
	})
}
