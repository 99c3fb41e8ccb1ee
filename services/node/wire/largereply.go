package wire

import (
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/kvorum/kvorum/libs/api"
)

// AllowLargeReply sets the size limit, headers included, for a reply that cannot be shortened because it has a value above
// api.MaxRequestBytes. That value may have been written through another node, so this node's --max-request-bytes does not limit
// the reply.
func (r *Request) AllowLargeReply(bytes int) { r.largeLimit = bytes }

// FitsLarge is like Fits, but uses the limit of AllowLargeReply.
func (r *Request) FitsLarge(a Answer) bool {
	return api.MessageBytes(a.Header, a.Body)+laterHeaderBytes <= r.largeLimit
}

// hasLargeValue reports whether a message has a value that the default limit does not admit.
func hasLargeValue(m protoreflect.Message) (found bool) {
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.IsList():
			for i := 0; f.Message() != nil && i < v.List().Len() && !found; i++ {
				found = hasLargeValue(v.List().Get(i).Message())
			}
		case f.Kind() == protoreflect.BytesKind:
			found = len(v.Bytes()) >= api.MaxRequestBytes
		case f.Message() != nil && !f.IsMap():
			found = hasLargeValue(v.Message())
		}
		return !found
	})
	return found
}
