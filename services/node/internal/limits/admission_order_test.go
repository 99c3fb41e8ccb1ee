package limits

import (
	"slices"
	"testing"

	"github.com/kvorum/kvorum/libs/shared/fair"
)

func TestDelayedWriteKeepsItsPlace(t *testing.T) {
	c := NewAdmission()
	var proposed []string
	write := func(sender string) *Ticket { return &Ticket{control: c, sender: fair.Named(sender)} }
	propose := func(r *Ticket, name string) {
		r.InTurn(func() {
			proposed = append(proposed, name)
			r.Release() // as after a refusal
		})
	}
	first, denied, last := write("a"), write("a"), write("a")
	first.Delay()
	denied.Delay()
	propose(last, "last")
	propose(write("b"), "neighbour")
	propose(first, "first")
	denied.Release()
	if want := []string{"neighbour", "first", "last"}; !slices.Equal(proposed, want) || c.order.senders.Load() != 0 {
		t.Errorf("proposed %v with %d senders left, want %v", proposed, c.order.senders.Load(), want)
	}
}
