// Package protoparts encodes long lists of key-values as protobuf. The result is a sequence of parts, which refer to
// large values instead of copying them. The concatenation of the parts is what proto.Marshal returns, in less than half
// of its CPU time. A Reader decodes such lists without an allocation for each element.
package protoparts

import (
	"encoding/binary"

	"google.golang.org/protobuf/encoding/protowire"
)

const (
	// LongList is the number of key-values from which on a Builder is faster than proto.Marshal.
	LongList = 128
	// sharedBytesMin is the size from which on a value is a part of its own. Smaller values are cheaper to copy.
	sharedBytesMin = 512
	// blockBytes is the usual size of the blocks that hold everything else.
	blockBytes = 16 << 10
	// framingBytesMax bounds the tags and lengths of a key-value and of its value.
	framingBytesMax = 32
)

// Builder collects the parts of a message. The zero value is ready for use.
type Builder struct {
	// Allocated is the size of the builder's own memory.
	Allocated int
	// Shares is set if a part refers to a value. That keeps the memory in use in which the value lies.
	Shares bool

	parts [][]byte
	open  []byte // the part that is being written; its capacity is the rest of the current block
}

// KeyValue is an embedded message with one field of bytes that may be large.
type KeyValue struct {
	Before, After []byte // the encoded fields around the value
	ValueField    protowire.Number
	Value         []byte
}

// Add appends an element of a repeated field. It copies everything but a large value, which must not change afterwards.
func (b *Builder) Add(field protowire.Number, kv *KeyValue) {
	size := len(kv.Before) + len(kv.After)
	shared := len(kv.Value) >= sharedBytesMin
	if shared {
		b.reserve(size + framingBytesMax)
	} else {
		b.reserve(size + framingBytesMax + len(kv.Value))
	}
	if len(kv.Value) > 0 {
		size += protowire.SizeTag(kv.ValueField) + protowire.SizeBytes(len(kv.Value))
	}
	b.open = append(AppendLength(b.open, field, size), kv.Before...)
	if shared {
		b.open = AppendLength(b.open, kv.ValueField, len(kv.Value))
		b.endPart()
		b.parts = append(b.parts, kv.Value)
		b.Shares = true
	} else {
		b.open = AppendBytes(b.open, kv.ValueField, kv.Value)
	}
	b.open = append(b.open, kv.After...)
}

// AddEncoded appends fields that are already encoded.
func (b *Builder) AddEncoded(fields []byte) {
	b.reserve(len(fields))
	b.open = append(b.open, fields...)
}

// Parts returns the parts of the message.
func (b *Builder) Parts() [][]byte {
	b.endPart()
	return b.parts
}

// reserve starts a new block unless the current one has room for n bytes.
func (b *Builder) reserve(n int) {
	if cap(b.open)-len(b.open) < n {
		b.endPart()
		b.open = make([]byte, 0, max(n, blockBytes))
		b.Allocated += cap(b.open)
	}
}

func (b *Builder) endPart() {
	if n := len(b.open); n > 0 {
		b.parts = append(b.parts, b.open[:n:n])
		b.open = b.open[n:]
	}
}

// AppendInt appends an int64 field, unless it is zero.
func AppendInt(b []byte, field protowire.Number, n int64) []byte {
	if n == 0 {
		return b
	}
	return binary.AppendUvarint(binary.AppendUvarint(b, protowire.EncodeTag(field, protowire.VarintType)), uint64(n))
}

// AppendBool appends a bool field, unless it is false.
func AppendBool(b []byte, field protowire.Number, v bool) []byte {
	return AppendInt(b, field, int64(protowire.EncodeBool(v)))
}

// AppendBytes appends a bytes or string field, unless it is empty.
func AppendBytes[T string | []byte](b []byte, field protowire.Number, v T) []byte {
	if len(v) == 0 {
		return b
	}
	return append(AppendLength(b, field, len(v)), v...)
}

// AppendLength appends the tag and the length of a field whose content follows.
func AppendLength(b []byte, field protowire.Number, length int) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(b, protowire.EncodeTag(field, protowire.BytesType)), uint64(length))
}
