package delivery

import (
	"encoding/binary"
	"errors"
	"math"
	"strings"

	"github.com/kvorum/kvorum/libs/api"
)

// Message is a finished NATS message. Header is in the form of the NATS protocol.
type Message struct {
	Subject      string
	Header, Body []byte
}

// AppendHeader appends headers in the form of the NATS protocol. Their values must not contain line breaks.
func AppendHeader(dst []byte, header map[string][]string) []byte {
	dst = append(dst, "NATS/1.0\r\n"...)
	for name, values := range header {
		for _, value := range values {
			dst = append(append(append(append(dst, name...), ": "...), value...), "\r\n"...)
		}
	}
	return append(dst, "\r\n"...)
}

// flagCompacted is the only bit of a batch's flags.
const flagCompacted = 1

// Append appends the encoded batch to dst: first its numbers as unsigned varints, and then each omitted subject, preceded by its
// length. The caller appends the batch's messages after that, with Message.Append.
func (b *Batch) Append(dst []byte) []byte {
	var flags int64
	if b.Compacted {
		flags = flagCompacted
	}
	for _, n := range [...]int64{flags, int64(b.Stream), b.Offset, b.Size, b.Following, b.After.Revision, b.After.Sub, b.Through.Revision, b.Through.Sub, int64(len(b.Omitted))} {
		dst = binary.AppendUvarint(dst, uint64(n))
	}
	for _, subject := range b.Omitted {
		dst = appendField(dst, subject)
	}
	return dst
}

// Append encodes the message: its subject, header and body, each after its length.
func (m Message) Append(dst []byte) []byte {
	return appendField(appendField(appendField(dst, m.Subject), m.Header), m.Body)
}

func appendField[T string | []byte](dst []byte, field T) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(field))), field...)
}

var errMalformed = errors.New("a batch of events is malformed")

// ParseBatch decodes a batch and its messages, whose headers and bodies point into data. It accepts only the subjects of events,
// tails and progress messages.
func ParseBatch(data []byte) (*Batch, []Message, error) {
	d := decoder{rest: data}
	b := &Batch{Compacted: d.number()&flagCompacted != 0, Stream: uint64(d.number()), Offset: d.number(), Size: d.number(), Following: d.number(), After: d.position(), Through: d.position()}
	for n := d.number(); n > 0 && !d.failed; n-- {
		b.Omitted = append(b.Omitted, d.subject())
	}
	var messages []Message
	for len(d.rest) > 0 && !d.failed {
		messages = append(messages, Message{d.subject(), d.field(), d.field()})
	}
	if d.failed || b.After.After(b.Through) {
		return nil, nil, errMalformed
	}
	return b, messages, nil
}

type decoder struct {
	rest   []byte
	failed bool
}

func (d *decoder) number() int64 {
	n, size := binary.Uvarint(d.rest)
	if size <= 0 || n > math.MaxInt64 {
		d.failed = true
		return 0
	}
	d.rest = d.rest[size:]
	return int64(n)
}

func (d *decoder) position() api.Position { return api.Position{Revision: d.number(), Sub: d.number()} }

func (d *decoder) field() (field []byte) {
	n := d.number()
	if n > int64(len(d.rest)) {
		d.failed = true
		return nil
	}
	field, d.rest = d.rest[:n], d.rest[n:]
	return field
}

func (d *decoder) subject() string {
	s := string(d.field())
	known := strings.HasPrefix(s, api.SubjectWatch) || strings.HasPrefix(s, api.SubjectTailRoot) || strings.HasPrefix(s, api.SubjectTailKey) || s == api.SubjectProgress
	if !known || strings.ContainsAny(s, " \t\r\n") {
		d.failed = true
	}
	return s
}
