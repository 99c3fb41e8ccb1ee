package feature

import (
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// KeyOverheadBytes is about what a key-value adds to an answer beside its key, value, author and note.
const KeyOverheadBytes = 40

// CheckKeys checks a key and, if there is one, the end of its range. The bounds of a range may be one byte
// longer than a key, to name the successor of a key of the greatest length.
func CheckKeys(key, end []byte) *api.Error {
	bound := api.MaxKeyBytes
	if len(end) > 0 {
		bound++
	}
	if len(key) == 0 {
		return api.Errorf(api.KindBadKey, "the key is empty")
	}
	if len(key) > bound || len(end) > bound {
		return api.Errorf(api.KindBadKey, "the key has %d bytes, more than %d", max(len(key), len(end)), api.MaxKeyBytes)
	}
	return nil
}

// Purged selects the keys whose values a command has purged.
type Purged struct {
	Key, End []byte                // a range, as in a request
	Match    func(key []byte) bool // selects keys of the range; nil selects all of them

	// These say which values are hidden in the history:
	Filter       []byte // the bucket's filter that Match applies, if any
	Before       int64  // only those of earlier revisions; 0 for all
	KeepsHistory bool   // none, because the command is a deletion that can be reverted
}

// Contains reports whether a key is selected.
func (p *Purged) Contains(key []byte) bool {
	return keyspace.Contains(p.Key, p.End, key) && (p.Match == nil || p.Match(key))
}
