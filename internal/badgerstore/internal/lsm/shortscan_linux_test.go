package lsm

import (
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// A scan of keys uses summaries long before it reads ahead, which would load tables that a short scan does not need.
func TestShortScanUsesSummariesWithoutReadingAhead(t *testing.T) {
	const keys, valueBytes = 1000, 5 << 10
	it := coldValues(t, keys, valueBytes).Scan(nil, nil, false).(*stateIterator)
	defer it.Close()
	fromTables := 0
	for it.Next() {
		if _, verified := it.Head(testHeadBytes); !verified {
			fromTables++
		}
	}
	must.OK(t, it.Err())
	must.Equal(t, fromTables, unreadBytesMax/valueBytes+1)
	must.Equal(t, it.ahead.started, false)
}
