package routing

import (
	"errors"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/encoding/protowire"
)

// A frame is the body of a message between two relays: a sequence of records, which are all requests or all answers. A record is
// two byte strings, its fields and its body. Numbers are varints, and each string follows its length. A reader ignores fields
// after those that it knows.

// frameBytes is the size from which a frame takes no further records.
const frameBytes = 64 << 10

var errMalformedFrame = errors.New("a relay's message is malformed")

// RelayRecord is a request or an answer. An answer has only a header, a body and Read.
type RelayRecord struct {
	attempt uint64
	// Waited is the time that the request has spent at its client's node, and at earlier leaders.
	Waited time.Duration
	// AddedID is the message id that the relay has chosen for a write that has none.
	AddedID string
	// AddedIDFloor lets the store refuse the write if it has forgotten that id. Only a repeat has it: the node's state may be so old
	// that its floor has expired, which must not fail a first attempt.
	AddedIDFloor uint64
	// Subject is the one on which the request arrived, with its stamp and principal. Reply is the client's reply subject, which
	// identifies its connection.
	Subject, Reply string
	Header         nats.Header
	Data           []byte
	// Read says that the request has written nothing, so its answer says nothing about the order of writes.
	Read bool
	// Charged is as in RelayRequest.
	Charged bool
}

// appendTo appends the record to a frame.
func (r *RelayRecord) appendTo(frame []byte) []byte {
	var room [512]byte
	fields := protowire.AppendVarint(room[:0], r.attempt)
	fields = protowire.AppendVarint(fields, uint64(r.Waited/time.Millisecond))
	for _, text := range [...]string{r.AddedID, r.Subject, r.Reply} {
		fields = protowire.AppendString(fields, text)
	}
	values := 0
	for _, all := range r.Header {
		values += len(all)
	}
	fields = protowire.AppendVarint(fields, uint64(values))
	for name, all := range r.Header {
		for _, value := range all {
			fields = protowire.AppendString(protowire.AppendString(fields, name), value)
		}
	}
	if r.Read || r.AddedIDFloor != 0 || r.Charged {
		fields = protowire.AppendVarint(protowire.AppendVarint(fields, protowire.EncodeBool(r.Read)), r.AddedIDFloor)
		fields = protowire.AppendVarint(fields, protowire.EncodeBool(r.Charged))
	}
	return protowire.AppendBytes(protowire.AppendBytes(frame, fields), r.Data)
}

// cutRecord decodes the first record of a frame, and returns the remaining ones. Only RelayRecord.Data shares memory with the frame.
func cutRecord(frame []byte) (r RelayRecord, rest []byte, err error) {
	fields, n := protowire.ConsumeBytes(frame)
	if n < 0 {
		return r, nil, errMalformedFrame
	}
	data, m := protowire.ConsumeBytes(frame[n:])
	if m < 0 {
		return r, nil, errMalformedFrame
	}
	in := fieldReader{bytes: fields, text: string(fields)}
	r = RelayRecord{attempt: in.number(), Waited: time.Duration(in.number()) * time.Millisecond, Data: data[:len(data):len(data)]}
	r.AddedID, r.Subject, r.Reply = in.string(), in.string(), in.string()
	count := in.number()
	if in.failed || count > uint64(len(fields)) {
		return RelayRecord{}, nil, errMalformedFrame
	}
	r.Header = make(nats.Header, count)
	values := make([]string, count)
	for i := range values {
		name := in.string()
		values[i] = in.string()
		if earlier := r.Header[name]; earlier != nil {
			r.Header[name] = append(earlier, values[i])
		} else {
			r.Header[name] = values[i : i+1 : i+1]
		}
	}
	r.Read = in.at < len(fields) && in.number() != 0
	if in.at < len(fields) {
		r.AddedIDFloor = in.number()
	}
	r.Charged = in.at < len(fields) && in.number() != 0
	if in.failed {
		return RelayRecord{}, nil, errMalformedFrame
	}
	return r, frame[n+m:], nil
}

// fieldReader reads the fields of a record. Its strings are parts of text, which is a copy of bytes.
type fieldReader struct {
	bytes  []byte
	text   string
	at     int
	failed bool
}

func (f *fieldReader) number() uint64 {
	v, n := protowire.ConsumeVarint(f.bytes[f.at:])
	if n < 0 {
		f.failed = true
		return 0
	}
	f.at += n
	return v
}

func (f *fieldReader) string() string {
	v, n := protowire.ConsumeBytes(f.bytes[f.at:])
	if n < 0 {
		f.failed = true
		return ""
	}
	f.at += n
	return f.text[f.at-len(v) : f.at]
}
