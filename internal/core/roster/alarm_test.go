package roster_test

import (
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/libs/api"
)

func TestAlarms(t *testing.T) {
	on := func(id uint64) *command.Change {
		return &command.Change{Change: &command.Change_RaiseAlarm{RaiseAlarm: id}}
	}
	off := func(id uint64) *command.Change {
		return &command.Change{Change: &command.Change_ClearAlarm{ClearAlarm: id}}
	}
	r := found(4, 1, 2, 3).GetFound()
	if _, err := roster.Change(r, on(1)); api.KindOf(err) != api.KindUnavailable {
		t.Errorf("in version 4: %v", err)
	}
	r.Version = 5
	if _, err := roster.Change(&command.Roster{Version: r.Version, Alarms: make([]uint64, 64)}, on(9)); api.KindOf(err) != api.KindTooLarge {
		t.Errorf("one too many: %v", err)
	}
	for i, step := range []struct {
		change *command.Change
		want   []uint64
	}{{on(3), []uint64{3}}, {on(1), []uint64{1, 3}}, {on(1), []uint64{1, 3}}, {off(2), []uint64{1, 3}}, {remove(3), []uint64{1}}, {off(1), nil}, {on(9), []uint64{9}}} {
		var err error
		if r, err = roster.Change(r, step.change); err != nil || !slices.Equal(r.Alarms, step.want) {
			t.Fatalf("step %d: alarms %v, want %v: %v", i, r.GetAlarms(), step.want, err)
		}
	}
}
