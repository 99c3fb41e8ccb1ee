package mvcc

import (
	"strconv"
	"testing"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// TestRevisionCache: only the first read at a revision looks for its change record, and revisions
// that share a slot stay apart.
func TestRevisionCache(t *testing.T) {
	f := newFixture(t)
	for revision := 2; revision < 3*len(stored.RevisionCache{}); revision++ {
		f.apply(putCommand("k", []byte(strconv.Itoa(revision))))
	}
	st := &countingState{State: f.st}
	m, err := Open(st, f.Published().Index)
	if err != nil {
		t.Fatal(err)
	}
	for revision := int64(2); revision < m.Published().Revision; revision++ {
		for _, scans := range []int{1, 0} {
			st.scans = 0
			got, err := m.Published().Range(&kvpb.RangeRequest{Key: []byte("k"), Revision: revision})
			if err != nil || string(got.Kvs[0].Value) != strconv.FormatInt(revision, 10) || st.scans != scans {
				t.Fatalf("at revision %d: %v, %v with %d scans, want %d", revision, got, err, st.scans, scans)
			}
		}
	}
}
