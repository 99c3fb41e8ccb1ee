package lsm

import (
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/libs/core/store"
)

// A flush pauses after each slice, and every write stays readable meanwhile.
func TestFlushPauses(t *testing.T) {
	const keys = 4*flushSlice + 1
	for _, readyBytes := range []int{1, defaultReadyBytes} {
		cfg := config(t.TempDir(), nil)
		cfg.ReadyBytes = readyBytes
		s := open(t, cfg)
		for i := range keys {
			ok(t, s.Write([]store.Mutation{{Key: fmt.Append(nil, i), Value: fmt.Append(nil, -i), TS: 10}}))
		}
		check := func() {
			if got := scanned(t, s, 10, nil, nil, false, func() {}); len(got) != keys {
				t.Errorf("%d of %d keys", len(got), keys)
			}
		}
		pauses := 0
		ok(t, s.pending.flushLocked(s.db, func() { pauses++; check() }))
		check()
		if pauses != keys/flushSlice {
			t.Errorf("%d pauses, want %d", pauses, keys/flushSlice)
		}
	}
}

func TestFullBufferEndsThePauses(t *testing.T) {
	p := open(t, config(t.TempDir(), nil)).pending
	for ts, full := store.TS(10), false; !full; ts++ {
		if p.urgent() {
			t.Fatalf("urgent with %d bytes", p.held())
		}
		full, _, _ = p.add([]store.Mutation{{Key: []byte("k"), Value: make([]byte, handOverBytes/16), TS: ts}})
	}
	if !p.urgent() {
		t.Error("a full buffer waits for a throttled flush")
	}
}
