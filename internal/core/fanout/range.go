package fanout

import "github.com/kvorum/kvorum/libs/shared/keyspace"

// Range selects keys as the protocol's requests do. An empty End selects only Key, and the End "\0" selects every key >= Key. Any
// other End selects [Key, End). If both fields are empty, all keys are selected.
type Range struct {
	Key, End []byte
}

// Contains reports whether the range has the key.
func (r Range) Contains(key []byte) bool { return keyspace.Watched(r.Key, r.End, key) }

// everything reports whether the range has every key.
func (r Range) everything() bool {
	unset := len(r.Key) == 0 && len(r.End) == 0
	return unset || (string(r.Key) == "\x00" && string(r.End) == "\x00")
}
