package stored

import (
	"bytes"
	"encoding/binary"
	"errors"
	"reflect"
	"testing"

	"github.com/kvorum/kvorum/internal/core/store"
)

// The decoders are fuzzed behind their checksums: the harness makes the
// checksum right, as a bug that writes nonsense would. Whatever they accept
// they must read the same from its own encoding.

// sealed is b with a valid checksum, nil if there is no room for one.
func sealed(id, b []byte) []byte {
	if len(b) < 4 {
		return nil
	}
	b = append([]byte(nil), b...)
	binary.BigEndian.PutUint32(b, Checksum(id, b[4:]))
	return b
}

func FuzzRecord(f *testing.F) {
	f.Add([]byte("k"), AppendRecord(nil, []byte("k"), &Record{Mod: 3, Create: 2, Version: 2, Lease: 9, Sub: 1, Size: 2, Value: []byte("hi")}))
	f.Add([]byte("k"), AppendRecord(nil, []byte("k"), &Record{Mod: 3, Create: 2, Version: 2, Size: 1 << 20}))
	f.Add([]byte("k"), AppendRecord(nil, []byte("k"), &Record{Mod: 3, Create: 2, Version: 2, TTL: 100, Size: 2, Value: []byte("hi")}))
	f.Add([]byte("k"), AppendRecord(nil, []byte("k"), &Record{Mod: 3, Create: 2, Version: 2, TTL: 100, Size: 1 << 20}))
	f.Fuzz(func(t *testing.T, key, b []byte) {
		head, ok := decodeHead(key, RecordHead(AppendUserKey(nil, key), b), true)
		r, err := DecodeRecord(key, sealed(key, b))
		if err != nil {
			return
		}
		if head.Value = r.Value; !r.HeadSum && (!ok || !reflect.DeepEqual(r, head)) {
			t.Fatalf("%+v has the head %+v", r, head)
		}
		again, err := DecodeRecord(key, AppendRecord(nil, key, &r))
		if err != nil || !reflect.DeepEqual(r, again) {
			t.Fatalf("%+v, then %+v %v", r, again, err)
		}
	})
}

// someChanges are two revisions of the entry at index 5.
func someChanges() *OpenChanges {
	o := &OpenChanges{}
	o.Begin(6, store.At(5, 0), 2, &RevisionMeta{})
	o.Add(Change{Key: []byte("a")})
	o.Add(Change{Deleted: true, Key: []byte("bc")})
	o.Begin(7, store.At(5, 3), 1, &RevisionMeta{Time: 9, Author: "ann", Note: "why"})
	o.Add(Change{Deleted: true, Expired: true, Key: []byte("d")})
	return o
}

// readAgain makes a record of what a ChangeRecord reads.
func readAgain(recordKey, b []byte) (o OpenChanges, complete bool, err error) {
	r, err := decodeChangeRecord(recordKey, b)
	if err != nil {
		return o, false, err
	}
	for {
		ok, err := r.Next()
		if err != nil || !ok {
			return o, r.Complete, err
		}
		if r.At.Sub == int64(r.Block*BlockChanges) {
			o.Begin(r.At.Revision, r.TS, r.left+1, &r.RevMeta)
		}
		o.Add(r.Change)
	}
}

func FuzzChangeRecord(f *testing.F) {
	f.Add(someChanges().AppendTo(nil, AppendChangeKey(nil, 7, 0), true), int64(7), 0)
	one := &OpenChanges{}
	one.Begin(7, store.At(5, 1), 1, &RevisionMeta{})
	one.Add(Change{Key: []byte("a")})
	f.Add(one.AppendTo(nil, AppendChangeKey(nil, 7, 2), false), int64(7), 2)
	f.Fuzz(func(t *testing.T, b []byte, last int64, block int) {
		if last < 0 || block < 0 || block > 1<<20 {
			return
		}
		key := AppendChangeKey(nil, last, block)
		b = sealed(key, b)
		o, complete, err := readAgain(key, b)
		if err != nil {
			return
		}
		again := o.AppendTo(nil, key, complete)
		b[4], b[5] = again[4], Bit(complete)
		if !bytes.Equal(again, sealed(key, b)) || o.Last != last {
			t.Fatalf("%x, then %x: revisions %d to %d", b, again, o.first, o.Last)
		}
	})
}

func FuzzRow(f *testing.F) {
	key := AppendLeaseKey(nil, 7)
	for words := range 4 {
		f.Add(AppendRow(nil, key, nil, make([]uint64, words)...), uint8(words))
	}
	f.Add(AppendRow(nil, key, []byte("tail"), 1, 2, 3), uint8(3))
	f.Fuzz(func(t *testing.T, b []byte, words uint8) {
		read, again := make([]uint64, words%8), make([]uint64, words%8)
		var tail, tailAgain []byte
		b = sealed(key, b)
		err := DecodeRow(key, b, read, &tail)
		if strict := DecodeRow(key, b, again, nil); (strict == nil) != (err == nil && len(tail) == 0) {
			t.Fatalf("%x: %v with a tail %q, %v without", b, err, tail, strict)
		}
		if err != nil {
			return
		}
		encoded := AppendRow(nil, key, tail, read...)
		err = DecodeRow(key, encoded, again, &tailAgain)
		if err != nil || !reflect.DeepEqual(read, again) || !bytes.Equal(tail, tailAgain) || !bytes.Equal(b, encoded) {
			t.Fatalf("%x as %x: %v %q, then %v %q %v", b, encoded, read, tail, again, tailAgain, err)
		}
	})
}

func FuzzMeta(f *testing.F) {
	f.Add(AppendMeta(nil, &Meta{Index: 1, Term: 2, Revision: 3, Compacted: 2, CompactedTS: 1025, DedupTail: 4, DedupHead: 5}))
	f.Add(AppendMeta(nil, &Meta{Index: 1, Time: 2, AddedTail: 3, AddedHead: 4}))
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := DecodeMeta(sealed(MetaKey, b))
		if err != nil {
			return
		}
		if again, err := DecodeMeta(AppendMeta(nil, &m)); err != nil || m != again {
			t.Fatalf("%+v, then %+v %v", m, again, err)
		}
	})
}

func FuzzChunk(f *testing.F) {
	key := AppendChunkKey(nil, []byte("k"), 1)
	f.Add(AppendChunk(nil, key, 5, []byte("data")), int64(5))
	f.Fuzz(func(t *testing.T, b []byte, mod int64) {
		data, err := decodeChunk(key, mod, sealed(key, b))
		if err == nil && len(data) != len(b)-ChunkHeaderBytes {
			t.Fatalf("%d bytes of %d", len(data), len(b))
		}
	})
}

// What a checksum covers and no version of the program writes is corrupt.
func TestMalformed(t *testing.T) {
	key, changeKey := []byte("k"), AppendChangeKey(nil, 7, 0)
	rec := func(change func(b []byte) []byte) error {
		_, err := DecodeRecord(key, sealed(key, change(AppendRecord(nil, key, &Record{Mod: 3, TTL: 100}))))
		return err
	}
	changes := func(recordKey []byte, edit func(b []byte) []byte) error {
		_, _, err := readAgain(recordKey, sealed(recordKey, edit(someChanges().AppendTo(nil, recordKey, true))))
		return err
	}
	set := func(at int, to byte) func(b []byte) []byte {
		return func(b []byte) []byte { b[at] = to; return b }
	}
	ttl := func(millis uint64) func(b []byte) []byte {
		return func(b []byte) []byte { return binary.BigEndian.AppendUint64(b[:recordHeaderBytes], millis) }
	}
	for name, c := range map[string]struct {
		err error
		ok  bool
	}{
		"ttl":              {rec(ttl(1)), true},
		"no ttl":           {rec(ttl(0)), false},
		"negative ttl":     {rec(ttl(1 << 63)), false},
		"half a ttl":       {rec(func(b []byte) []byte { return b[:recordHeaderBytes+4] }), false},
		"changes":          {changes(changeKey, set(5, 1)), true},
		"expired":          {changes(changeKey, set(ChangeHeaderBytes+4, changeExpire)), true},
		"unknown change":   {changes(changeKey, set(ChangeHeaderBytes+4, changeTransientPut+1)), false},
		"no changes":       {changes(changeKey, set(ChangeHeaderBytes+3, 0)), false},
		"many changes":     {changes(changeKey, set(ChangeHeaderBytes+3, BlockChanges+1)), false},
		"command too high": {changes(changeKey, set(ChangeHeaderBytes, 4)), false},
		"not complete":     {changes(changeKey, set(5, 0)), false},
		"other first":      {changes(changeKey, set(13, 5)), false},
		"first after last": {changes(changeKey, set(13, 8)), false},
		"more than last":   {changes(AppendChangeKey(nil, 6, 0), set(5, 1)), false},
		"less than last":   {changes(AppendChangeKey(nil, 8, 0), set(5, 1)), false},
		"second block":     {changes(AppendChangeKey(nil, 7, 1), set(5, 1)), false},
		"half a revision":  {changes(changeKey, func(b []byte) []byte { return b[:len(b)-1] }), false},
		"half a header":    {changes(changeKey, func(b []byte) []byte { return append(b, 0) }), false},
	} {
		if c.ok != (c.err == nil) || !c.ok && !errors.Is(c.err, store.ErrCorrupt) {
			t.Errorf("%s: %v", name, c.err)
		}
	}
}

// A flipped bit anywhere in a stored value is noticed.
func TestFlippedBits(t *testing.T) {
	key, slotKey, chunkKey, changeKey := []byte("k"), AppendSlotKey(nil, 3), AppendChunkKey(nil, []byte("k"), 1), AppendChangeKey(nil, 7, 0)
	for name, c := range map[string]struct {
		b      []byte
		decode func(b []byte) error
	}{
		"record": {AppendRecord(nil, key, &Record{Mod: 3, Size: 2, Value: []byte("hi")}), func(b []byte) error { _, err := DecodeRecord(key, b); return err }},
		"chunk":  {AppendChunk(nil, chunkKey, 3, []byte("hi")), func(b []byte) error { _, err := decodeChunk(chunkKey, 3, b); return err }},
		"change": {someChanges().AppendTo(nil, changeKey, true), func(b []byte) error { _, _, err := readAgain(changeKey, b); return err }},
		"meta":   {AppendMeta(nil, &Meta{Index: 1}), func(b []byte) error { _, err := DecodeMeta(b); return err }},
		"row":    {AppendRow(nil, slotKey, []byte("x"), 1, 2), func(b []byte) error { return DecodeRow(slotKey, b, make([]uint64, 2), new([]byte)) }},
		"ttl":    {AppendRecord(nil, key, &Record{Mod: 3, TTL: 100}), func(b []byte) error { _, err := DecodeRecord(key, b); return err }},
	} {
		if err := c.decode(c.b); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		for bit := range len(c.b) * 8 {
			c.b[bit/8] ^= 1 << (bit % 8)
			if err := c.decode(c.b); !errors.Is(err, store.ErrCorrupt) {
				t.Errorf("%s with bit %d flipped: %v", name, bit, err)
			}
			c.b[bit/8] ^= 1 << (bit % 8)
		}
	}
	if err := DecodeRow([]byte("other"), AppendRow(nil, key, nil, 1), make([]uint64, 1), nil); !errors.Is(err, store.ErrCorrupt) {
		t.Errorf("row under another key: %v", err)
	}
	if err := DecodeRow(key, AppendRow(nil, key, nil, 1), make([]uint64, 2), new([]byte)); !errors.Is(err, store.ErrCorrupt) {
		t.Errorf("row of one word read as of two: %v", err)
	}
	if _, err := DecodeRecord([]byte("other"), AppendRecord(nil, key, &Record{})); !errors.Is(err, store.ErrCorrupt) {
		t.Errorf("record under another key: %v", err)
	}
}

// What another version of the program wrote is refused, but not called corrupt.
func TestOtherFormats(t *testing.T) {
	changeKey := AppendChangeKey(nil, 7, 0)
	other := func(id, b []byte) []byte {
		b[4] = 100
		return sealed(id, b)
	}
	_, metaErr := DecodeMeta(other(MetaKey, AppendMeta(nil, &Meta{})))
	_, changeErr := decodeChangeRecord(changeKey, other(changeKey, someChanges().AppendTo(nil, changeKey, true)))
	for _, err := range []error{metaErr, changeErr} {
		if err == nil || errors.Is(err, store.ErrCorrupt) {
			t.Error(err)
		}
	}
}

// FuzzSegmentSteps: whatever stands where steps should, it is read or refused.
func FuzzSegmentSteps(f *testing.F) {
	f.Add(AppendSteps(nil, []SegmentStep{{1, 3}, {2, -1}, {1023, 100_000}}), int64(100_002))
	f.Add([]byte{0x80}, int64(1))
	f.Add([]byte{5, 0x80}, int64(1))
	f.Fuzz(func(t *testing.T, tail []byte, keys int64) {
		for _, ts := range []store.TS{0, store.At(7, 0), store.At(7, 2), store.EndOf(7), store.EndOf(8)} {
			if n, err := SegmentKeys([2]uint64{7, uint64(keys)}, tail, ts); n < 0 || err != nil && !errors.Is(err, store.ErrCorrupt) {
				t.Errorf("%x as of %d: %d %v", tail, ts, n, err)
			}
		}
	})
}
