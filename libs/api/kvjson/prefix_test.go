package kvjson_test

import (
	"testing"

	"github.com/kvorum/kvorum/libs/api/kvjson"
)

// No request accepts "prefix" and then names a single key.
func TestPrefixBecomesRange(t *testing.T) {
	ranges := 0
	for _, of := range messages {
		m := of.ProtoReflect().New().Interface()
		if r, ok := m.(interface{ GetRangeEnd() []byte }); ok {
			ranges++
			if err := kvjson.Unmarshal([]byte(`{"key":"/a/","prefix":true}`), m); err != nil || string(r.GetRangeEnd()) != "/a0" {
				t.Errorf("%T: %v, %v", m, m, err)
			}
		}
	}
	if ranges == 0 {
		t.Error("no message has a range")
	}
}
