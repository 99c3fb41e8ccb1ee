package maintenance

import (
	"testing"

	"github.com/kvorum/kvorum/internal/badgerstore"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
)

// Clients retry unavailable forever, so a lasting lack of space must end with another kind.
func TestReclaimRetriesEnd(t *testing.T) {
	var r reclaimRetries
	for i := range 2 * (reclaimRetriesMax + 1) {
		want := api.KindUnavailable
		if i%(reclaimRetriesMax+1) == reclaimRetriesMax {
			want = api.KindNoSpace
		}
		if err := r.refusal("n", badgerstore.ErrNoSpace); api.KindOf(err) != want {
			t.Fatalf("failure %d: %v, want %s", i+1, err, want)
		}
	}
}

// A census counts what nobody can read as of the floor or later.
func TestCensus(t *testing.T) {
	version := func(key string, ts store.TS, value string) store.Mutation {
		return store.Mutation{Key: []byte(key), Value: []byte(value), TS: ts, Delete: value == ""}
	}
	for name, c := range map[string]struct {
		versions []store.Mutation
		waste    int
	}{
		"one version":              {[]store.Mutation{version("a", 1, "1234")}, 0},
		"others can still be read": {[]store.Mutation{version("a", 5, "1234"), version("a", 6, "1"), version("a", 7, "")}, 0},
		"overwritten":              {[]store.Mutation{version("a", 1, "1234"), version("a", 2, "12"), version("a", 5, "1")}, 8},
		"deleted":                  {[]store.Mutation{version("a", 1, "1234"), version("a", 2, "")}, 6},
		"deleted and put again":    {[]store.Mutation{version("a", 1, "1234"), version("a", 2, ""), version("a", 3, "1")}, 6},
		"other keys":               {[]store.Mutation{version("b", 1, "1234"), version("a", 2, "1234")}, 0},
	} {
		wasteCounter := wasteCounter{floor: 5}
		all := 0
		for _, m := range c.versions {
			wasteCounter.add(m)
			all += len(m.Key) + len(m.Value)
		}
		if wasteCounter.waste != c.waste || wasteCounter.bytes != all {
			t.Errorf("%s: %d of %d bytes, want %d of %d", name, wasteCounter.waste, wasteCounter.bytes, c.waste, all)
		}
	}
}
