package mvcc

import (
	"math"
	"strconv"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/libs/api"
)

// idMachine is a machine with a window of 16 ids. The id of a write is its index in writes.
type idMachine struct {
	*Machine
	t      *testing.T
	writes []*command.Command
	first  map[string]Result
}

func newIDMachine(t *testing.T, version uint32, bytes int) *idMachine {
	l := defaultLimits
	l.dedup.IDs, l.dedup.Bytes = 16, bytes
	m, err := open(memstore.New(nil).State(), 0, l)
	must(t, err)
	im := &idMachine{Machine: m, t: t, first: map[string]Result{}}
	im.apply(foundCommand)
	for range version - 1 {
		next, err := roster.NextVersion(m.roster, m.roster)
		must(t, err)
		im.apply(&command.Command{Op: &command.Command_Change{Change: next}})
	}
	return im
}

func (m *idMachine) apply(commands ...*command.Command) Result {
	applied, err := m.Apply([]Entry{{Index: m.meta.Index + 1, Term: 1, Commands: commands}})
	must(m.t, err)
	return applied.Results[0][0]
}

// write applies a put with a new id, and then more commands in the same entry.
func (m *idMachine) write(more ...*command.Command) Result {
	c := putCommand("key", make([]byte, 1000))
	c.GetPut().PrevKv, c.MsgId, c.RequestHash = true, strconv.Itoa(len(m.writes)), []byte("hash")
	res := m.apply(append([]*command.Command{c}, more...)...)
	m.writes, m.first[c.MsgId] = append(m.writes, c), res
	return res
}

// expect checks the number of the oldest id, also after reopening the state.
func (m *idMachine) expect(oldest uint64) {
	m.t.Helper()
	again, err := open(m.st, m.meta.Index, m.limits)
	must(m.t, err)
	for _, one := range []*Machine{m.Machine, again} {
		if w := one.Published().ids; w.Tail != oldest || w != m.dedup.Extent() {
			m.t.Fatalf("the window is %+v, want it to start at %d", w, oldest)
		}
		one.sameSlots(m.t, m.writes, m.first)
	}
}

func forget(before uint64) *command.Command {
	return &command.Command{Op: &command.Command_Tick{Tick: &command.Tick{ForgetIdsBefore: before}}}
}

// A flood is refused instead of evicting ids, whether it fills the window by count or by bytes.
func TestFloodEvictsNoID(t *testing.T) {
	for _, bytes := range []int{1 << 20, 4000} {
		m := newIDMachine(t, 6, bytes)
		for m.Published().IDRoom() > 0 {
			if res := m.write(); res.Err != nil || len(m.writes) > m.limits.dedup.IDs*m.limits.dedup.Growth {
				t.Fatalf("write %d: %v", len(m.writes), res.Err)
			}
		}
		revision := m.Published().Revision
		if res := m.write(); res.Err == nil || res.Err.Kind != api.KindOverloaded || res.Revision != revision {
			t.Fatalf("a write to the full window: %+v", res)
		}
		sameResult(t, "0", m.apply(m.writes[0]), m.first["0"])
		m.expect(0)

		if m.Published().ForgetIDs(0) != nil {
			t.Error("a tick is due although no id is old")
		}
		m.apply(m.Published().ForgetIDs(5))
		m.expect(5)
		if res := m.write(forget(math.MaxUint64)); res.Err != nil {
			t.Fatal(res.Err)
		}
		m.expect(m.dedup.Extent().Head - uint64(min(16, bytes/1100)))
		if m.Published().ForgetIDs(math.MaxUint64) != nil {
			t.Error("a tick is due although the window has its size")
		}
	}
}

func TestIDsAreEvictedAtOnceBeforeVersion6(t *testing.T) {
	m := newIDMachine(t, 5, 1<<20)
	for range 20 {
		m.write(forget(math.MaxUint64))
	}
	m.expect(4)
}

func TestRecall(t *testing.T) {
	m := newIDMachine(t, 6, 1<<20)
	m.write()
	res, found, err := m.Recall(m.writes[0])
	must(t, err)
	if !found {
		t.Fatal("the id is not found")
	}
	sameResult(t, "0", res, m.first["0"])
	other := proto.CloneOf(m.writes[0])
	other.Principal = "7"
	if _, found, err := m.Recall(other); found || err != nil {
		t.Errorf("another user's id: %v, %v", found, err)
	}
}
