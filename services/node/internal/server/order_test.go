package server

import (
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/services/node/wire"
)

func TestDelayedWriteKeepsItsPlace(t *testing.T) {
	var order writeOrder
	var proposed []string
	write := func(sender string) *request {
		r := &request{sender: fair.Named(sender)}
		r.Parsed = &wire.Request{Operation: wire.Find(api.SubjectPut + "k"), Command: &command.Command{}}
		return r
	}
	propose := func(r *request, name string) {
		order.inTurn(r, func() {
			proposed = append(proposed, name)
			order.release(r, nil) // as after a refusal
		})
	}
	first, denied, last := write("a"), write("a"), write("a")
	order.delay(first)
	order.delay(denied)
	propose(last, "last")
	propose(write("b"), "neighbour")
	propose(first, "first")
	order.release(denied, nil)
	if want := []string{"neighbour", "first", "last"}; !slices.Equal(proposed, want) || order.senders.Load() != 0 {
		t.Errorf("proposed %v with %d senders left, want %v", proposed, order.senders.Load(), want)
	}
}
