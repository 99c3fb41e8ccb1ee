// Package elements limits the number of list elements in a protobuf request before it is decoded. An element of two bytes can
// take a hundred bytes in memory, so checking the decoded request would be too late.
package elements

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/kvorum/kvorum/libs/api"
)

// UncheckedBytes is the size up to which a request has too few elements to need a check.
const UncheckedBytes = 2 * api.MaxListElements

// Check returns an *api.Error if b, an encoding of m, exceeds api.MaxListElements or api.MaxRequestElements. Check stops counting
// at malformed input without an error, because the decoder stops at the same place and reports it.
func Check(b []byte, m proto.Message) error {
	if len(b) <= UncheckedBytes {
		return nil
	}
	left := api.MaxRequestElements
	if !within(b, m.ProtoReflect().Descriptor(), &left, protowire.DefaultRecursionLimit) {
		return TooMany(m)
	}
	return nil
}

// TooMany is the error for a request of m's type with too many elements.
func TooMany(m proto.Message) *api.Error {
	kind := api.KindTooLarge
	if m.ProtoReflect().Descriptor().Name() == "TxnRequest" {
		kind = api.KindTooManyOps
	}
	return api.Errorf(kind, "the request has more than %d elements in the lists of one message, or %d in all: split it", api.MaxListElements, api.MaxRequestElements)
}

// within subtracts the list elements of a message from left, and reports whether it is within the limits.
func within(b []byte, d protoreflect.MessageDescriptor, left *int, depth int) bool {
	for own, fields := 0, d.Fields(); len(b) > 0 && depth > 0; {
		number, kind, n := protowire.ConsumeField(b)
		if n < 0 {
			break
		}
		field, encoded := fields.ByNumber(number), b[:n]
		b = b[n:]
		if field == nil {
			continue
		}
		var content []byte
		if kind == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(encoded)
			content, _ = protowire.ConsumeBytes(encoded[tag:])
		}
		if field.IsList() {
			n := count(field, content)
			own, *left = own+n, *left-n
			if own > api.MaxListElements || *left < 0 {
				return false
			}
		}
		if field.Message() != nil && !within(content, field.Message(), left, depth-1) {
			return false
		}
	}
	return true
}

// count returns the elements in one occurrence of a repeated field.
func count(field protoreflect.FieldDescriptor, content []byte) (n int) {
	// Packed enums count as one element: each takes only four bytes of memory, and etcd does not limit them.
	if !field.IsPacked() || field.Enum() != nil {
		return 1
	}
	for _, c := range content { // all packed fields of requests are varints
		if c < 0x80 {
			n++
		}
	}
	return max(n, 1)
}
