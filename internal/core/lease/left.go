package lease

import (
	"cmp"
	"slices"
)

// KeyLeft returns what is left of a key's own time to live as of the last Advance, and the generation
// of its timer. Both are 0 if the key has no timer.
func (c *Clock) KeyLeft(key string) (leftMillis, generation int64) {
	t := c.keys[key]
	if t == nil {
		return 0, 0
	}
	return c.leftNanos(t) / millisecond, int64(t.generation)
}

// ByExpiry returns the given lease ids in the order in which the leases will expire. It leaves out unknown ids.
func (c *Clock) ByExpiry(ids []int64) []int64 {
	ids = slices.DeleteFunc(slices.Clone(ids), func(id int64) bool { return c.leases[id] == nil })
	slices.SortFunc(ids, func(a, b int64) int {
		x, y := c.leases[a], c.leases[b]
		return cmp.Or(cmp.Compare(c.leftNanos(x), c.leftNanos(y)), cmp.Compare(x.generation, y.generation))
	})
	return ids
}

func (c *Clock) leftNanos(t *timer) int64 {
	switch {
	case t.expiring:
		return 0
	case c.kept[t.id.Lease] > 0:
		return c.full(t) - c.time
	}
	return max(0, c.queue[t.place].deadline-c.time)
}
