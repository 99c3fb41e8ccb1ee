package protoparts

import "google.golang.org/protobuf/encoding/protowire"

// Reader iterates over the fields of an encoded message, without allocating memory.
type Reader struct {
	// Number is the number of the current field. Int has its value if it is a varint, and Bytes if it has a length. Bytes is a part
	// of the message.
	Number protowire.Number
	Int    int64
	Bytes  []byte

	rest    []byte
	failure int // an error code of package protowire, or 0
}

// NewReader returns a Reader that is before the first field of a message.
func NewReader(message []byte) Reader { return Reader{rest: message} }

// Next moves to the next field. It returns false at the end of the message, and at a malformed field.
func (r *Reader) Next() bool {
	b := r.rest
	if len(b) == 0 {
		return false
	}
	// Most tags and lengths have one byte, and need no call.
	number, kind, size := protowire.Number(b[0]>>3), protowire.Type(b[0]&7), 1
	if b[0] >= 0x80 || number == 0 {
		if number, kind, size = protowire.ConsumeTag(b); size < 0 {
			return r.fail(size)
		}
	}
	b = b[size:]
	r.Number, r.Int, r.Bytes = number, 0, nil
	switch {
	case kind == protowire.VarintType:
		var n uint64
		n, size = protowire.ConsumeVarint(b)
		r.Int = int64(n)
	case kind != protowire.BytesType:
		size = protowire.ConsumeFieldValue(number, kind, b)
	case len(b) > 0 && b[0] < 0x80 && int(b[0]) < len(b):
		size = 1 + int(b[0])
		r.Bytes = b[1:size]
	default:
		r.Bytes, size = protowire.ConsumeBytes(b)
	}
	if size < 0 {
		return r.fail(size)
	}
	r.rest = b[size:]
	return true
}

func (r *Reader) fail(code int) bool {
	r.failure, r.rest = code, nil
	return false
}

// Len returns the number of bytes after the current field.
func (r *Reader) Len() int { return len(r.rest) }

// Err returns an error if Next has stopped at a malformed field.
func (r *Reader) Err() error { return protowire.ParseError(r.failure) }

// Count returns the number of elements of a repeated field, up to the first malformed field of the message.
func Count(message []byte, field protowire.Number) (n int) {
	for r := NewReader(message); r.Next(); {
		if r.Number == field {
			n++
		}
	}
	return n
}
