package fanout

import "github.com/kvorum/kvorum/internal/keys/keyspace"

// Range selects keys as the messages do: an empty End is the one key, End "\0"
// every key >= Key, else [Key, End). Both empty: everything.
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
