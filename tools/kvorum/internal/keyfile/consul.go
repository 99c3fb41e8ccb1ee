package keyfile

import (
	"encoding/json"
	"strings"
)

// consulItem is an element of "consul kv export", or of the answer of Consul's HTTP API.
type consulItem struct {
	Key                                 *string
	Value                               json.RawMessage // the HTTP API writes null for an empty value
	Flags                               *uint64
	Namespace, Partition, Session       string
	LockIndex, CreateIndex, ModifyIndex uint64
}

// consul parses the output of consul kv export. It drops Consul's flags, which have no equivalent, and its folder entries. The
// fields are checked strictly, because another list of keys and values must not be mistaken for an export: a plain value such as
// "true" is also valid base64.
func (j *jsonParser) consul() error {
	j.in.DisallowUnknownFields()
	if _, err := j.in.Token(); err != nil {
		return err
	}
	for j.peek() != ']' {
		var item consulItem
		if err := j.in.Decode(&item); err != nil || item.Key == nil || item.Value == nil || item.Flags == nil {
			return j.errorf(j.line, `want an object at the top: a list is read only as the output of consul kv export, with "key", "flags" and "value"`)
		}
		var value []byte
		if item.Value[0] == '[' || json.Unmarshal(item.Value, &value) != nil { // json would also read a list of numbers as bytes
			return j.errorf(j.line, "the value of %.200q is not base64, as in the output of consul kv export", *item.Key)
		}
		if len(value) == 0 && strings.HasSuffix(*item.Key, "/") {
			continue
		}
		if err := j.add(j.line, *item.Key, value); err != nil {
			return err
		}
	}
	return nil
}
