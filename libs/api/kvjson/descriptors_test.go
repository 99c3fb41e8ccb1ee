package kvjson_test

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// The other tests check the JSON fields and the documented example of what is in messages.
func TestEveryMessageIsChecked(t *testing.T) {
	protoregistry.GlobalTypes.RangeMessages(func(m protoreflect.MessageType) bool {
		name, ours := strings.CutPrefix(string(m.Descriptor().FullName()), "kvorum.v1.")
		internal := strings.HasPrefix(name, "Grant") // between the fan-out and the leader
		if ours && !internal && (strings.HasSuffix(name, "Request") || strings.HasSuffix(name, "Response")) && messageNamed(name) == nil {
			t.Errorf("%s is not in messages", name)
		}
		return true
	})
}
