package kvjson

import (
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// sizes reads or writes the fields of the kv.sizes messages. It returns false if m is of another type.
func (f fields) sizes(m proto.Message) bool {
	switch m := m.(type) {
	case *kvpb.SizesRequest:
		f.bytes("prefix", &m.Prefix, filled)
		f.int64("depth", &m.Depth, filled)
		f.bytes("from", &m.From, filled)
		f.int64("from_version", &m.FromVersion, filled)
	case *kvpb.Size:
		f.bytes("name", &m.Name, always)
		f.bool("folder", &m.Folder, filled)
		f.int64("keys", &m.Keys, always)
		f.int64("live_bytes", &m.LiveBytes, always)
		f.int64("history_bytes", &m.HistoryBytes, always)
		f.int64("retained_bytes", &m.RetainedBytes, always)
	case *kvpb.SizesResponse:
		messages(f, "sizes", &m.Sizes, always)
		f.bytes("next", &m.Next, filled)
		f.int64("next_version", &m.NextVersion, filled)
		f.revision(&m.Revision)
	default:
		return false
	}
	return true
}
