package jsapi

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// MaxRequestBytes bounds the JSON of a request.
const MaxRequestBytes = 64 << 10

// Type returns the type of a response, such as that for "stream_info".
func Type(name string) string { return "io.nats.jetstream.api.v1." + name + "_response" }

// Decode parses a JSON request into the struct that into points to. If the request has a non-empty field that the struct lacks,
// Decode returns an error with the Code given as unsupported. Ignoring the field would let the client believe that the feature
// works.
func Decode(body []byte, into any, unsupported Code) error {
	if len(body) > MaxRequestBytes {
		return BadRequest.Errorf("the request has %d bytes, more than %d", len(body), MaxRequestBytes)
	}
	return decode(body, into, unsupported)
}

// decode is Decode for a body of any size.
func decode(body []byte, into any, unsupported Code) error {
	if len(bytes.TrimSpace(body)) == 0 {
		return nil
	}
	var fields map[string]any
	err := json.Unmarshal(body, &fields)
	if err == nil {
		err = json.Unmarshal(body, into)
	}
	if err != nil {
		return InvalidJSON.Errorf("invalid JSON: %v", err)
	}
	for field := range reflect.TypeOf(into).Elem().Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		delete(fields, name)
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if !empty(fields[name]) {
			return unsupported.Unsupported("%q", name)
		}
	}
	return nil
}

func empty(value any) bool {
	switch v := value.(type) {
	case map[string]any:
		return !slices.ContainsFunc(slices.Collect(maps.Values(v)), func(v any) bool { return !empty(v) })
	case []any:
		return len(v) == 0
	case string: // some clients spell out these defaults
		return v == "" || v == "none" || v == "default" || v == "0001-01-01T00:00:00Z"
	}
	return value == nil || value == false || value == 0.0
}
