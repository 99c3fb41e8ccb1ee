package kvpb

import (
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// Unmarshal is proto.Unmarshal for a message that is empty. Batches and transactions as
// programs usually write them take a fraction of the time; they may have parts of b, which
// must not change any more.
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

// fields are those of an encoded message, one after the other. Of several with the same
// number the last one counts, or a list has all: as in protobuf. The read methods give up,
// and return false, at all that they do not know.
type fields struct {
	rest []byte
	// The current field: its number and wire type as it is encoded, and what it has.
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

// read takes subject and headers in one piece of memory: they come before the body.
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
