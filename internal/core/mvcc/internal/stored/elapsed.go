package stored

import (
	"encoding/binary"
	"fmt"

	"github.com/kvorum/kvorum/internal/core/store"
)

// ElapsedKey is the state key of the row with the cluster's elapsed time, the clock for leases that package lease describes. The
// row exists from the first Tick command on. The row of a lease or of a key's time to live stores the elapsed time at which its
// timer started, unless that is 0. A Tick is added to the state's digest as
//
//	'E' | elapsed 8 | for each lease that exists: 'N' | id 8
var ElapsedKey = []byte{PrefixElapsed}

// ReadElapsed returns the cluster's elapsed time in milliseconds, which is 0 before the first Tick command.
func ReadElapsed(view store.View) (int64, error) {
	var millis [1]uint64
	_, err := GetRow(view, ElapsedKey, millis[:], nil)
	return int64(millis[0]), err
}

// AppendSince appends the elapsed time at which a timer started to the tail of a row. It appends nothing for 0.
func AppendSince(tail []byte, since int64) []byte {
	if since == 0 {
		return tail
	}
	return binary.BigEndian.AppendUint64(tail, uint64(since))
}

// TTLSince returns the elapsed time at which a key's timer started, given the tail of the row of its time to live.
func TTLSince(stateKey, tail []byte) (int64, error) {
	switch len(tail) {
	case 0:
		return 0, nil
	case 8:
		return int64(binary.BigEndian.Uint64(tail)), nil
	}
	return 0, fmt.Errorf("%w: row %q has a tail of %d bytes", store.ErrCorrupt, stateKey, len(tail))
}

// TTLStart says when the timer of a key's time to live started.
type TTLStart struct {
	Generation uint64 // the revision of the put that started it; additions may have changed the key since
	Since      int64  // the elapsed time: see ElapsedKey
}

// ReadTTLStart returns the start of a key's time to live, which is zero if the key has none.
func ReadTTLStart(view store.View, key []byte) (TTLStart, error) {
	stateKey, words, tail := AppendTTLKey(nil, key), make([]uint64, 2), []byte(nil)
	if _, err := GetRow(view, stateKey, words, &tail); err != nil {
		return TTLStart{}, err
	}
	since, err := TTLSince(stateKey, tail)
	return TTLStart{Generation: words[1], Since: since}, err
}
