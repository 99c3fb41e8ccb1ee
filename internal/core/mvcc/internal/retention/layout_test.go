package retention

import (
	"bytes"
	"errors"
	"reflect"
	"testing"

	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
)

type encodable interface{ fields(*codec) }

func someRows() []encodable {
	return []encodable{
		&Rule{
			Prefix: "/p", Bucket: true, Policy: Policy{1, 2, 3, 4, 5}, Counts: Counts{6, 7, 8, 9, 10, Expiries{}}, Since: Moment{11, 12}, Forgotten: Moment{13, 14},
			Last: 15, due: 16, queued: 1, deletedRows: 2, passing: true, cursor: []byte("c"), hold: 17, nextHold: 18,
		},
		&head{first: 1, next: 2, deleted: true, gone: Moment{3, 4}, created: Moment{5, 6}, due: 7, firstUncopied: 8},
		&Version{Mod: 1, Sub: 2, Create: 3, Version: 4, Lease: -5, TTL: 6, Size: 1, Value: []byte("v"), Time: 7, Author: "a", Note: "n", Replaced: 8, Expired: true},
		// From cluster version 7 on:
		&Rule{Prefix: "/p", Expiries: Expiries{1, 2, 3}, cursor: []byte("c")},
		&head{deleted: true, expired: true},
		&Version{Owned: true, inExpiries: true, Size: 1, Value: []byte("v")},
	}
}

var someKey = []byte("key")

func encode(r encodable) []byte {
	c := encoder(0)
	r.fields(&c)
	return c.seal(someKey)
}

// decodeLike decodes a row of the same type as like.
func decodeLike(like encodable, b []byte) (encodable, error) {
	r := reflect.New(reflect.TypeOf(like).Elem()).Interface().(encodable)
	c, err := decoder(someKey, b)
	if err != nil {
		return nil, err
	}
	r.fields(&c)
	return r, c.done(someKey)
}

// Stored rows must stay readable: a change of these bytes needs a new format.
func TestRowsAreStable(t *testing.T) {
	want := []string{
		"\x01\x02/p\x05\x01\x02\x03\x04\x05\x06\a\b\t\n\v\f\r\x0e\x0f\x10\x01\x02\x01c\x11\x12",
		"\x01\x01\x01\x02\x03\x04\x05\x06\a\b",
		"\x01\x02\x01\x02\x03\x04\xfb\xff\xff\xff\xff\xff\xff\xff\xff\x01\x06\x01\a\b\x01a\x01n\x00\x01v",
		"\x01\x02/p\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01c\x00\x00\x01\x02\x03",
		"\x01\x03\x00\x00\x00\x00\x00\x00\x00\x00",
		"\x01\x18\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x01v",
	}
	for i, r := range someRows() {
		b := encode(r)
		if string(b[4:]) != want[i] {
			t.Errorf("%T is encoded as %q", r, b[4:])
		}
		if got, err := decodeLike(r, b); err != nil || !reflect.DeepEqual(got, r) {
			t.Errorf("%+v is decoded as %+v: %v", r, got, err)
		}
		if _, err := decoder([]byte("other"), b); !errors.Is(err, store.ErrCorrupt) {
			t.Errorf("%T under another key: %v", r, err)
		}
	}
}

// FuzzRows decodes any fields behind a valid checksum.
func FuzzRows(f *testing.F) {
	for _, r := range someRows() {
		fields := encode(r)[rowHeaderBytes:]
		f.Add(fields)
		f.Add(fields[:len(fields)-1])
	}
	f.Fuzz(func(t *testing.T, fields []byte) {
		c := encoder(0)
		c.b = append(c.b, fields...)
		for _, like := range someRows() {
			r, err := decodeLike(like, c.seal(someKey))
			if err != nil {
				if !errors.Is(err, store.ErrCorrupt) {
					t.Fatal(err)
				}
				continue
			}
			if again, err := decodeLike(like, encode(r)); err != nil || !bytes.Equal(encode(again), encode(r)) {
				t.Fatalf("%+v is decoded as %+v: %v", r, again, err)
			}
		}
	})
}

func TestScanOnly(t *testing.T) {
	for _, key := range [][]byte{indexKey(1, api.Position{}, someKey), expiryKey(1, 2, someKey)} {
		if !ScanOnly(key) {
			t.Errorf("%q is indexed", key)
		}
	}
	for _, key := range [][]byte{nil, ruleKey('x'), headKey(1, someKey), versionKey(1, someKey, 2), []byte("kxxxxxxxxxxxx")} {
		if ScanOnly(key) {
			t.Errorf("%q is not indexed", key)
		}
	}
}
