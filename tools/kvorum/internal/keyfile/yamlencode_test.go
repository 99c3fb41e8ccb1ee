package keyfile

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestYAMLPiecesMakeTheSameDocument(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 5))
	random := func(parts ...string) (s string) {
		for range r.IntN(5) {
			s += parts[r.IntN(len(parts))]
		}
		return s
	}
	long := strings.Repeat("long", 40) // such a name is written after a question mark
	literal := 0
	for range 600 {
		values := map[string][]byte{}
		for range 1 + r.IntN(8) {
			key := random("a", "b", "/", "/", "a/", " ", "\n", "%2F", "$base64", "<<", long, strings.Repeat("/d", 30))
			values[key] = []byte(random("a", "a", "\n", "\n", "\n", " ", "\t", "#", "1", `[1,{"a":[]}]`, "\u2028", "\u0085", "\r", "\xff", "...", "---"))
		}
		var entries []Entry
		for _, key := range slices.Sorted(maps.Keys(values)) {
			entries = append(entries, Entry{Key: key, Value: values[key]})
		}
		tree, style := must.In(t).Get(nest("/", entries)), Style{Typed: r.IntN(2) == 0, EscapeSlashes: r.IntN(4) == 0}
		if style.EscapeSlashes && unescapeNames("/", tree) != nil {
			continue
		}
		whole := string(must.In(t).Get(encodeYAML(tree, entries, style, math.MaxInt32)))
		for pieceKeys := 1; pieceKeys <= 3; pieceKeys++ {
			must.Equal(t, string(must.In(t).Get(encodeYAML(tree, entries, style, pieceKeys))), whole)
		}
		literal += min(strings.Count(whole, ": |"), 1)
	}
	must.Equal(t, literal > 50, true)
}

// A node is made only for the keys of a piece and the maps around them, however many keys the document has.
func TestYAMLPieceIgnoresTheOtherKeys(t *testing.T) {
	allocations := func(keys int) float64 {
		var entries []Entry
		for i := range keys {
			entries = append(entries, Entry{Key: fmt.Sprintf("a/k%05d", i), Value: []byte("v")})
		}
		e := yamlEncoder{tree: must.In(t).Get(nest("/", entries)), entries: entries}
		return testing.AllocsPerRun(10, func() {
			_, piece, err := e.piece(50, 52, false)
			must.OK(t, err)
			must.Equal(t, string(piece), "  k00050: \"v\"\n  k00051: \"v\"\n")
		})
	}
	if few, many := allocations(100), allocations(10_000); many > 2*few {
		t.Errorf("a piece takes %v allocations among few keys, and %v among many", few, many)
	}
}
