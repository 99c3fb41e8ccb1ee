package stored

import (
	"bytes"
	"reflect"
	"testing"
)

func TestHeadOfRecord(t *testing.T) {
	key, value := []byte("key"), make([]byte, 2*RecordHeadBytes)
	want := Record{Mod: 9, Create: 8, Version: 2, Lease: 7, TTL: 100, Size: uint32(len(value)), Value: value, HeadSum: true, RevMeta: RevisionMeta{1, "author", "note"}}
	b := AppendRecord(nil, key, &want)
	if got, ok := decodeHead(key, b[:RecordHeadBytes], false); !ok || got.Value != nil || got.Lease != 7 || got.Size != want.Size || got.RevMeta != want.RevMeta {
		t.Fatalf("got %+v, %v", got, ok)
	}
	for i := 4; i < len(b)-len(value); i++ {
		for bit := range 8 {
			damaged := bytes.Clone(b[:RecordHeadBytes])
			damaged[i] ^= 1 << bit
			if _, ok := decodeHead(key, damaged, false); ok {
				t.Errorf("bit %d of byte %d is not verified", bit, i)
			}
		}
	}
	if _, ok := decodeHead([]byte("kez"), b, false); ok {
		t.Error("the key is not verified")
	}
	for _, want.HeadSum = range []bool{true, false} {
		want.Value = value
		b = AppendRecord(nil, key, &want)
		head := RecordHead(AppendUserKey(nil, key), b)
		got, ok := decodeHead(key, head, true)
		want.Value = nil
		if !ok || !reflect.DeepEqual(got, want) || len(head) != len(b)-len(value) {
			t.Errorf("a verified head of %d bytes gives %+v, %v", len(head), got, ok)
		}
		if _, ok := decodeHead(key, head, false); ok != want.HeadSum {
			t.Errorf("second checksum: %v, but an unverified head is accepted: %v", want.HeadSum, ok)
		}
	}
}
