package kvpb

import (
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// Unmarshal is like proto.Unmarshal, but much faster for typical batches and transactions. m must be empty. The decoded message
// may share memory with b, so the caller must not modify b afterwards.
func Unmarshal(b []byte, m proto.Message) error {
	quick := false
	switch m := m.(type) {
	case *Batch:
		quick = m.read(b)
	case *TxnRequest:
		quick = m.read(b)
	}
	if quick {
		return nil
	}
	return proto.Unmarshal(b, m)
}

// fields iterates over the fields of an encoded protobuf message, for the hand-written read methods. As in protobuf, the last
// occurrence of a field counts, and a repeated field collects all occurrences. A read method returns false for any field that it
// does not know, and Unmarshal then falls back to proto.Unmarshal.
type fields struct {
	rest []byte
	// These fields describe the current protobuf field. tag has its field number and wire type. Its value is in number or in
	// bytes, depending on the wire type.
	tag    uint64
	number uint64
	bytes  []byte
	wrong  bool
}

const (
	isNumber = uint64(protowire.VarintType)
	isBytes  = uint64(protowire.BytesType)
)

func (f *fields) next() bool {
	if len(f.rest) == 0 {
		return false
	}
	var n, m int
	f.tag, n = protowire.ConsumeVarint(f.rest)
	if n > 0 {
		switch f.tag & 7 {
		case isNumber:
			f.number, m = protowire.ConsumeVarint(f.rest[n:])
		case isBytes:
			f.bytes, m = protowire.ConsumeBytes(f.rest[n:])
			f.bytes = f.bytes[:len(f.bytes):len(f.bytes)]
		}
	}
	f.wrong = m <= 0
	if f.wrong {
		return false
	}
	f.rest = f.rest[n+m:]
	return true
}

func (m *Batch) read(b []byte) bool {
	f := fields{rest: b}
	for f.next() {
		part := &BatchPart{}
		if f.tag != 1<<3|isBytes || !part.read(f.bytes) {
			return false
		}
		m.Parts = append(m.Parts, part)
	}
	return !f.wrong
}

// read decodes a batch part whose body is its last field. The subject and all headers share one allocation.
func (m *BatchPart) read(b []byte) bool {
	texts, end := 0, 0
	f := fields{rest: b}
	for f.next() && f.tag != 3<<3|isBytes {
		texts, end = texts+1, len(b)-len(f.rest)
	}
	if f.wrong || len(f.rest) > 0 {
		return false
	}
	if end < len(b) {
		m.Body = f.bytes
	}
	all := string(b[:end])
	m.Headers = make([]string, 0, texts)
	for f = (fields{rest: b[:end]}); f.next(); {
		to := end - len(f.rest)
		text := all[to-len(f.bytes) : to]
		switch f.tag {
		case 1<<3 | isBytes:
			m.Subject = text
		case 2<<3 | isBytes:
			m.Headers = append(m.Headers, text)
		default:
			return false
		}
		if !utf8.Valid(f.bytes) {
			return false
		}
	}
	return true
}
