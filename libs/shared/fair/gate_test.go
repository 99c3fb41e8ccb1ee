package fair

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
)

func TestGate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewGate(func(own, all, n int64) bool { return own+n <= 4 && all+n <= 6 })
		var admitted []string
		enter := func(ctx context.Context, name string, n int64) {
			go func() {
				if g.Enter(ctx, Named(name[:1]), n) {
					admitted = append(admitted, name)
				}
			}()
			synctest.Wait()
		}
		expect := func(want ...string) {
			t.Helper()
			synctest.Wait()
			if !slices.Equal(admitted, want) {
				t.Errorf("admitted %q, want %q", admitted, want)
			}
			admitted = nil
		}
		impatient, giveUp := context.WithCancel(t.Context())
		enter(t.Context(), "a1", 3)
		enter(impatient, "a2", 2)
		enter(t.Context(), "a3", 1) // it would fit, but a2 came first
		enter(t.Context(), "b1", 2)
		expect("a1", "b1")
		giveUp()
		expect("a3")

		enter(t.Context(), "a4", 1)
		enter(t.Context(), "a5", 1)
		enter(t.Context(), "c1", 1)
		for _, next := range []string{"a4", "c1", "a5"} {
			g.Leave(Named("a"), 1)
			expect(next)
		}
		for name, n := range map[string]int64{"a": 3, "b": 2, "c": 1} {
			g.Leave(Named(name), n)
		}
		if g.all != 0 || len(g.senders)+len(g.waiting) != 0 {
			t.Errorf("%d is held, and %d senders are known", g.all, len(g.senders))
		}
	})
}
