package longlived

import (
	"bytes"
	"fmt"
	"sync/atomic"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Prefix contains all keys of the clients.
const Prefix = "/soak/"

const (
	liveItems = 100 // of a sequence
	itemBytes = 500
)

// sequence is a range of keys with one writer. Step n is one transaction: it overwrites the
// head, whose version becomes n, creates item n, and deletes item n-liveItems.
type sequence struct {
	prefix       string
	headBytes    int
	acknowledged atomic.Int64 // the last step
}

// change is a put, or a delete if the value is empty.
type change struct {
	key   string
	value []byte
}

func (c change) matches(kv *kvpb.KeyValue) bool {
	return c.key == string(kv.Key) && bytes.Equal(c.value, kv.Value)
}

func value(n int64, size int) []byte { return bytes.Repeat(fmt.Appendf(nil, "%09d ", n), size/10) }

func (s *sequence) head(n int64) change { return change{s.prefix + "head", value(n, s.headBytes)} }

func (s *sequence) item(n int64) change {
	return change{fmt.Sprintf("%sitem/%09d", s.prefix, n), value(n, itemBytes)}
}

// step returns the changes of step n, the head first.
func (s *sequence) step(n int64) []change {
	changes := []change{s.head(n), s.item(n)}
	if n > liveItems {
		changes = append(changes, change{key: s.item(n - liveItems).key})
	}
	return changes
}

// checkState fails unless kvs are exactly the keys after a step that is not older than atLeast.
// It returns that step.
func (s *sequence) checkState(kvs []*kvpb.KeyValue, atLeast int64) (n int64, err error) {
	var want []change
	if len(kvs) > 0 {
		n = kvs[0].Version
		want = append(want, s.head(n))
	}
	if atMost := s.acknowledged.Load() + 1; n < atLeast || n > atMost {
		return 0, violationf("%s is at step %d, want %d to %d", s.prefix, n, atLeast, atMost)
	}
	for i := max(1, n-liveItems+1); i <= n; i++ {
		want = append(want, s.item(i))
	}
	return n, s.compare(n, kvs, want)
}

// checkEvents fails unless kvs are exactly the events of step n.
func (s *sequence) checkEvents(kvs []*kvpb.KeyValue, n int64) error {
	return s.compare(n, kvs, s.step(n))
}

func (s *sequence) compare(n int64, got []*kvpb.KeyValue, want []change) error {
	for i := range min(len(got), len(want)) {
		if !want[i].matches(got[i]) {
			return violationf("step %d has %s=%.20q, want %s=%.20q", n, got[i].Key, got[i].Value, want[i].key, want[i].value)
		}
	}
	if len(got) != len(want) {
		return violationf("step %d of %s has %d keys, want %d", n, s.prefix, len(got), len(want))
	}
	return nil
}
