package maintenance

import (
	"testing"
	"time"
)

// A node starts at revision 10,000 of a cluster that has made one revision per second.
func TestAgeRetention(t *testing.T) {
	const first, age = 10_000, 3600
	for name, c := range map[string]struct {
		byTime       func(revision int64) int64
		early, later int64 // the compacted revision after 10 and after 120 minutes
	}{
		"correct times":         {func(r int64) int64 { return r - age }, first + 600 - age, first + 7200 - age},
		"no times":              {func(int64) int64 { return 0 }, 0, first + 7200 - age},
		"the time jumped ahead": {func(r int64) int64 { return r }, first, first + 7200 - age},
	} {
		a, start, compacted := ageRetention{age: age * time.Second}, time.Now(), int64(0)
		for s := int64(0); s <= 7200; s += 2 {
			now := start.Add(time.Duration(s) * time.Second)
			a.sample(now, first+s)
			compacted = max(compacted, a.target(now, func() int64 { return c.byTime(first + s) }))
			want, checked := map[int64]int64{20: 0, 600: c.early, 7200: c.later}[s]
			if checked && (compacted < want-2*age/100 || compacted > want+age/100) {
				t.Errorf("%s: compacted to %d after %d s, want about %d", name, compacted, s, want)
			}
		}
		if len(a.samples) > 102 {
			t.Errorf("%s: %d samples", name, len(a.samples))
		}
	}
}
