package kvpb

import "bytes"

func (m *TxnRequest) read(b []byte) bool {
	f := fields{rest: b}
	for f.next() {
		switch f.tag {
		case 1<<3 | isBytes:
			c := &Compare{}
			if !c.read(f.bytes) {
				return false
			}
			m.Compare = append(m.Compare, c)
		case 2<<3 | isBytes, 3<<3 | isBytes:
			op := readOp(f.bytes)
			if op == nil {
				return false
			}
			if f.tag>>3 == 2 {
				m.Success = append(m.Success, op)
			} else {
				m.Failure = append(m.Failure, op)
			}
		default:
			return false
		}
	}
	return !f.wrong
}

func (m *Compare) read(b []byte) bool {
	f := fields{rest: b}
	for f.next() {
		switch f.tag {
		case 1<<3 | isNumber:
			m.Result = Compare_Result(f.number)
		case 2<<3 | isNumber:
			m.Target = Compare_Target(f.number)
		case 3<<3 | isBytes:
			m.Key = f.bytes
		case 5<<3 | isNumber:
			m.Number = int64(f.number)
		case 6<<3 | isBytes:
			m.Value = f.bytes
		default:
			return false
		}
	}
	return !f.wrong
}

// readOp decodes a put or a range, with one allocation for its structs. It returns nil for any other operation. The key and value
// of a put are copied: events are kept for a long time, and would otherwise keep the whole request in memory.
func readOp(b []byte) *RequestOp {
	f := fields{rest: b}
	if !f.next() || len(f.rest) > 0 {
		return nil
	}
	switch f.tag {
	case 1<<3 | isBytes:
		var m struct {
			op RequestOp
			is RequestOp_Range
			r  RangeRequest
		}
		m.op.Request, m.is.Range = &m.is, &m.r
		if m.r.read(f.bytes) {
			return &m.op
		}
	case 2<<3 | isBytes:
		var m struct {
			op RequestOp
			is RequestOp_Put
			r  PutRequest
		}
		m.op.Request, m.is.Put = &m.is, &m.r
		if m.r.read(bytes.Clone(f.bytes)) {
			return &m.op
		}
	}
	return nil
}

func (m *RangeRequest) read(b []byte) bool {
	f := fields{rest: b}
	for f.next() {
		switch f.tag {
		case 1<<3 | isBytes:
			m.Key = f.bytes
		case 7<<3 | isNumber:
			m.Serializable = f.number != 0
		case 8<<3 | isNumber:
			m.KeysOnly = f.number != 0
		default:
			return false
		}
	}
	return !f.wrong
}

func (m *PutRequest) read(b []byte) bool {
	f := fields{rest: b}
	for f.next() {
		switch f.tag {
		case 1<<3 | isBytes:
			m.Key = f.bytes
		case 2<<3 | isBytes:
			m.Value = f.bytes
		case 3<<3 | isNumber:
			m.Lease = int64(f.number)
		case 4<<3 | isNumber:
			m.PrevKv = f.number != 0
		default:
			return false
		}
	}
	return !f.wrong
}
