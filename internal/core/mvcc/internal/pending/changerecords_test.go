package pending

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
)

// After a rollback, a release replays entries over this program's records, so both must split them
// at the same revisions.
func TestChangesAreSplitAsByTheReleases(t *testing.T) {
	for _, c := range []struct {
		release  string
		revMeta  stored.RevisionMeta
		keyBytes int
		want     int64 // revisions in the first record
	}{
		{"2669586", stored.RevisionMeta{}, 1017, 32},
		{"152edad", stored.RevisionMeta{Time: 1}, 3268, 9},
	} {
		b := &Batch{RevMeta: c.revMeta, Changes: []*Version{{Key: []byte(strings.Repeat("k", c.keyBytes))}}}
		revision := int64(0)
		for len(b.Muts) == 0 {
			revision++
			b.KeepChanges(revision, len(b.Changes), stored.RecordBytes)
		}
		if got := revision - 1; got != c.want {
			t.Errorf("%d revisions in a record, %s has %d", got, c.release, c.want)
		}
	}
}
