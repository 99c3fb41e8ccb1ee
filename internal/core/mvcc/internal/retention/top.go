package retention

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/kvorum/kvorum/libs/api"
)

// topVersions selects the first versions in the order of their positions, from versions that are offered in any order. Its
// memory is proportional to its limit. It never separates versions with the same position, so the last position of a
// page is a valid cursor for the next.
//
// For example, with a limit of 2, the revisions 7, 3, 9 and 5 are offered. After the fourth, topVersions sorts them, keeps 3
// and 5, and sets its bound to 5. From then on, Add refuses 8 at once, but still takes 4.
type topVersions struct {
	Limit int // at least 1

	// versions are the candidates. They are sorted and free of duplicates only right after trim.
	versions []*Version
	// cut says that versions have been left out. Invariant: all omitted versions are after bound, and no candidate is after
	// bound.
	cut   bool
	bound api.Position
}

// Add offers a version. It returns false if the version, and so every later one,
// is beyond the limit. A version that is offered several times is selected once.
func (t *topVersions) Add(v *Version) bool {
	if t.beyond(v) {
		return false
	}
	// The candidates are sorted only when their number is a power of two. That keeps the amortized cost logarithmic, also if many
	// have the same position.
	t.versions = append(t.versions, v)
	if len(t.versions) >= 2*t.Limit && len(t.versions)&(len(t.versions)-1) == 0 {
		t.trim()
	}
	return true
}

// beyond reports whether a version is already known to be beyond the limit.
func (t *topVersions) beyond(v *Version) bool { return t.cut && v.Position().After(t.bound) }

// trim sorts the candidates and removes duplicates. It then keeps the first t.Limit candidates, and any further ones with the
// same position as the last of those.
func (t *topVersions) trim() {
	order := func(a, b *Version) int {
		return cmp.Or(a.Position().Compare(b.Position()), bytes.Compare(a.Key, b.Key))
	}
	slices.SortStableFunc(t.versions, order)
	t.versions = slices.CompactFunc(t.versions, func(a, b *Version) bool { return order(a, b) == 0 })
	for n := t.Limit; n < len(t.versions); n++ {
		last := t.versions[n-1].Position()
		if last != t.versions[n].Position() {
			clear(t.versions[n:])
			t.versions = t.versions[:n]
			t.cut, t.bound = true, last
			return
		}
	}
}

// Result returns the selected versions in order, and whether others were left out.
func (t *topVersions) Result() (versions []*Version, more bool) {
	t.trim()
	return t.versions, t.cut
}
