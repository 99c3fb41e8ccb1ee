package protoparts

import (
	"bytes"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// A Reader finds the same fields as package protowire, and fails at the same one.
func FuzzReader(f *testing.F) {
	f.Add(AppendBytes(AppendInt(AppendBytes(nil, 1, "key"), 300, -1), 2, make([]byte, 200)))
	f.Add(protowire.AppendFixed32(protowire.AppendTag(nil, 3, protowire.Fixed32Type), 7))
	for _, short := range []string{"", "\x00\x00", "\x0a", "\x0a\x00", "\x0a\x02a", "\x08\x80", "\x80", "\x0f"} {
		f.Add([]byte(short))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		r := NewReader(b)
		for len(b) > 0 {
			number, kind, size := protowire.ConsumeField(b)
			must.Equal(t, r.Next(), size >= 0)
			if size < 0 {
				break
			}
			_, _, tag := protowire.ConsumeTag(b)
			var n uint64
			var content []byte
			if kind == protowire.VarintType {
				n, _ = protowire.ConsumeVarint(b[tag:])
			}
			if kind == protowire.BytesType {
				content, _ = protowire.ConsumeBytes(b[tag:])
			}
			must.Equal(t, r.Number, number)
			must.Equal(t, r.Int, int64(n))
			must.Equal(t, bytes.Equal(r.Bytes, content), true)
			b = b[size:]
		}
		must.Equal(t, r.Next(), false)
		must.Equal(t, r.Err() != nil, len(b) > 0)
	})
}
