package changeset

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// applyHunks returns what the hunks make of a, and how many lines they remove and add.
func applyHunks(t *testing.T, a []string, hunks []Hunk) (b []string, changed int) {
	t.Helper()
	next := 0
	for _, h := range hunks {
		b, next = append(b, a[next:h.OldStart]...), h.OldStart
		must.Equal(t, h.NewStart, len(b))
		for _, r := range h.Runs {
			must.Equal(t, slices.Equal(r.Old, a[next:next+len(r.Old)]), true)
			b, next = append(b, r.New...), next+len(r.Old)
			if !r.Equal {
				changed += len(r.Old) + len(r.New)
			}
		}
	}
	return append(b, a[next:]...), changed
}

func TestHunksTurnOneTextIntoTheOther(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 0))
	for round := range 2000 {
		size := 20
		if round%20 == 0 {
			size = 1000 // more differences than the library searches for
		}
		alphabet := 2 + random.IntN(size)
		text := func() []string {
			lines := make([]string, random.IntN(size))
			for i := range lines {
				lines[i] = fmt.Sprintln(random.IntN(alphabet))
			}
			return lines
		}
		a, b := text(), text()
		if got, _ := applyHunks(t, a, Hunks(a, b)); !slices.Equal(got, b) {
			t.Fatalf("the hunks from %q to %q give %q", a, b, got)
		}
	}
}

func TestManyDifferencesLeaveEqualLinesOut(t *testing.T) {
	for name, value := range map[string]func(i int, changed bool) string{
		"unique lines":   func(i int, changed bool) string { return fmt.Sprintln(i, changed) },
		"repeated lines": func(i int, changed bool) string { return fmt.Sprintln(changed != (i%3 == 0)) },
	} {
		t.Run(name, func(t *testing.T) {
			var a, b []string
			for i := range 20_000 {
				section := fmt.Sprintf("[%d]\n", i)
				a, b = append(a, section, value(i, false)), append(b, section, value(i, i%10 == 0))
			}
			got, changed := applyHunks(t, a, Hunks(a, b))
			must.Equal(t, slices.Equal(got, b), true)
			must.Equal(t, changed, 2*2000)
		})
	}
}

func TestCommonEnds(t *testing.T) {
	for texts, want := range map[[2]string][2]int{
		{"abc", "axc"}: {1, 1}, {"aa", "aaa"}: {2, 0}, {"ä", "ö"}: {0, 0}, {"xä", "xŤ"}: {1, 0}, {"", "a"}: {0, 0},
	} {
		begin, end := CommonEnds(texts[0], texts[1])
		must.Equal(t, [2]int{begin, end}, want)
	}
}
