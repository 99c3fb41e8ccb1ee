package mvcc

import (
	"strconv"
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/roster"
)

// relayedPut applies a put as a relay sends it first, and returns it as the relay would repeat it.
func (m *idMachine) relayedPut(unique int) *command.Command {
	c := putCommand("key", []byte("secret"))
	id, floor := m.Published().AddedID(strconv.Itoa(unique))
	c.GetPut().PrevKv, c.MsgId, c.RequestHash = true, id, []byte("hash")
	if res := m.apply(c); res.Err != nil || res.Duplicate {
		m.t.Fatalf("the first attempt gets %+v", res)
	}
	c.AddedIdFloor = floor
	return c
}

func TestAddedIDsEvictOnlyEachOther(t *testing.T) {
	m := newIDMachine(t, roster.Version, 1<<20) // room for 8 added ids
	m.write()
	var repeats []*command.Command
	for i := range 200 {
		repeats = append(repeats, m.relayedPut(100+i))
		m.apply(forget(1 << 63))
	}
	m.expect(0)
	for range 2 {
		revision := m.Published().Revision
		for i, c := range repeats {
			res := m.apply(c)
			if remembered := i >= 192; res.Duplicate != remembered || (!remembered && res.Err.Message != ErrFloorExpired.Message) {
				t.Fatalf("the repeat of put %d gets %+v", i, res)
			}
		}
		if m.Published().Revision != revision {
			t.Fatal("a repeat has been applied")
		}
		var err error
		m.Machine, err = open(m.st, m.meta.Index, m.limits)
		must(t, err)
	}
}

func TestAFullWindowRefusesNoAddedID(t *testing.T) {
	m := newIDMachine(t, roster.Version, 1<<20)
	for !m.dedup.Full(m.roster) {
		m.write()
	}
	m.relayedPut(1000)
}

func TestAPurgeReachesTheRepliesOfAddedIDs(t *testing.T) {
	m := newIDMachine(t, roster.Version, 1<<20)
	m.relayedPut(1)
	repeat := m.relayedPut(2)
	if res := m.apply(repeat); !res.Duplicate || res.Omitted {
		t.Fatalf("before the purge, the repeat gets %+v", res)
	}
	m.apply(purgeCommand([]byte("key"), nil))
	if res := m.apply(repeat); !res.Duplicate || !res.Omitted {
		t.Fatalf("after the purge, the repeat gets %+v", res)
	}
}

func TestAddedIDsShareTheWindowAtVersion10(t *testing.T) {
	m := newIDMachine(t, 10, 1<<20)
	c := putCommand("key", nil)
	c.MsgId = command.AddedIDPrefix + "a"
	m.apply(c)
	if _, floor := m.Published().AddedID("b"); floor != 0 || m.meta.DedupHead != 1 || m.meta.AddedHead != 0 {
		t.Fatalf("the floor is %d, and the meta record %+v", floor, m.meta)
	}
}
