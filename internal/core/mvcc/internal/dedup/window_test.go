package dedup

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// fixture is a window on a store. Each entry is a batch.
type fixture struct {
	*Window
	t       *testing.T
	state   store.State
	view    store.View // as of the last entry
	index   uint64
	members *command.Roster
	value   []byte // every reply has this as the previous value of a key that is named like its id
}

func newFixture(t *testing.T, l Limits, version uint32) *fixture {
	f := &fixture{t: t, state: memstore.New(nil).State(), members: &command.Roster{Version: version}, value: []byte("v")}
	var err error
	f.view, err = f.state.Read(0)
	f.must(err)
	f.Window, err = Open(f.view, 0, 0, l)
	f.must(err)
	t.Cleanup(func() { f.view.Close() })
	return f
}

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// entry remembers ids, and then runs a last command unless that is nil.
func (f *fixture) entry(ids string, last func(*Writer)) {
	f.index++
	b, digest := pending.NewBatch(stored.Reader{View: f.view}, nil, 0), pending.NewDigest()
	w := f.NewWriter(&b, &digest)
	for n, id := range strings.Fields(ids) {
		b.Begin(store.At(f.index, n))
		resp := &kvpb.PutResponse{Kv: &kvpb.KeyValue{}, PrevKv: &kvpb.KeyValue{Key: []byte(id), Value: f.value}}
		f.must(w.Remember(f.Hash(id), &command.Command{MsgId: id}, &Reply{Response: resp}, f.members))
	}
	if last != nil {
		b.Begin(store.EndOf(f.index))
		last(&w)
	}
	w.CloseSlots(f.members)
	f.must(f.state.Write(b.Muts))
	f.EndBatch()
	f.view.Close()
	var err error
	f.view, err = f.state.Read(store.EndOf(f.index))
	f.must(err)
}

// rows describes the stored records. It marks a slot that has lost its results with a minus.
func (f *fixture) rows() string {
	var records []string
	it := f.view.Scan([]byte{stored.PrefixDedup}, []byte{stored.PrefixDedup + 1}, false)
	defer it.Close()
	for it.Next() {
		first, err := stored.DecodeSlotKey(it.Key())
		f.must(err)
		slots, err := decodeSlotRecord(it.Key(), it.Value())
		f.must(err)
		if len(slots) > stored.RecordBytes {
			f.t.Errorf("record %d has %d bytes", first, len(slots))
		}
		text := fmt.Sprint(first, ":")
		for len(slots) > 0 {
			var s slot
			s, slots, err = cutSlot(slots)
			f.must(err)
			text += " " + s.msgID + strings.Repeat("-", int(stored.Bit(s.omitted)))
		}
		records = append(records, text)
	}
	return strings.Join(records, ", ")
}

// remembered returns those of the ids that are in the window.
func (f *fixture) remembered(ids string) string {
	return strings.Join(slices.DeleteFunc(strings.Fields(ids), func(id string) bool {
		_, found, err := f.Recall(f.view, f.Hash(id), &command.Command{MsgId: id}, false)
		f.must(err)
		return !found
	}), " ")
}

func (f *fixture) expect(rows, remembered string) {
	f.t.Helper()
	if got := f.rows(); got != rows {
		f.t.Errorf("the rows are %q, want %q", got, rows)
	}
	if got := f.remembered("A B C D E F"); got != remembered {
		f.t.Errorf("the window has %q, want %q", got, remembered)
	}
}

var threeIDs = Limits{IDs: 3, Bytes: 1 << 20, Growth: 2, ResultBytes: 1 << 20, IndexBytes: 1 << 20}

// This is the example of the package comment.
func TestNewIDsEvictOldOnes(t *testing.T) {
	f := newFixture(t, threeIDs, 5)
	f.entry("A B", nil)
	f.expect("0: A B", "A B")
	f.entry("C D", nil)
	f.expect("0: A B, 2: C D", "B C D")
	f.entry("E", nil)
	f.expect("2: C D, 4: E", "C D E")
}

// This is the example of growth.go.
func TestOnlyTicksEvictFromVersion6On(t *testing.T) {
	f := newFixture(t, threeIDs, 6)
	f.entry("A B", nil)
	f.entry("C D E F", nil)
	if !f.Full(f.members) {
		t.Error("a window of twice its size is not full")
	}
	f.entry("", func(w *Writer) { w.Forget(2, f.members) })
	f.expect("2: C D E F", "C D E F")
	f.entry("", func(w *Writer) { w.Forget(6, f.members) })
	f.expect("2: C D E F", "D E F")
}

// This is the example of purge.go.
func TestPurgeReachesEvictedSlots(t *testing.T) {
	for _, indexBytes := range []int{0, 1 << 20} {
		limits := threeIDs
		limits.IndexBytes = indexBytes
		f := newFixture(t, limits, 5)
		f.entry("A B", nil)
		f.entry("C D", nil)
		for _, key := range []string{"A", "D"} {
			f.entry("", func(w *Writer) { f.must(w.PurgeReplies(&feature.Purged{Key: []byte(key)})) })
		}
		f.expect("0: A- B, 2: C D-", "B C D")
	}
}

// The store has the records of the window's ids and no others, and the window can be opened from them.
func TestRecordsFollowTheWindow(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	f := newFixture(t, Limits{IDs: 90, Bytes: 100_000, ResultBytes: 1 << 20}, 5)
	var all []string
	for range 60 {
		f.value = make([]byte, random.IntN(3000))
		before := len(all)
		for range 1 + random.IntN(40) {
			all = append(all, fmt.Sprint("id", len(all)))
		}
		f.entry(strings.Join(all[before:], " "), nil)
		was := f.Extent()
		if len(f.fresh) > 0 || was.Len() > 90 || was.Bytes > 100_000 {
			t.Fatalf("the window is %+v, with %d records in memory", was, len(f.fresh))
		}
		var err error
		f.Window, err = Open(f.view, was.Tail, was.Head, f.limits)
		f.must(err)
		if got := f.remembered(strings.Join(all, " ")); got != strings.Join(all[was.Tail:], " ") || f.bytes != was.Bytes {
			t.Fatalf("the window %+v is opened with %d bytes and the ids %s", was, f.bytes, got)
		}
		oldestRecord, _, _ := strings.Cut(f.rows(), ",")
		if !slices.Contains(strings.Fields(oldestRecord), all[was.Tail]) {
			t.Fatalf("the oldest record is %q, but the oldest id is %s", oldestRecord, all[was.Tail])
		}
	}
}

// Ids with the same hash are told apart by their slots.
func TestSameHash(t *testing.T) {
	f := newFixture(t, threeIDs, 5)
	f.entry("A B C", nil)
	d := &Window{limits: threeIDs}
	for place := range uint32(3) {
		d.add(7, 0, place)
	}
	for number, id := range []string{"A", "B", "C", "D"} {
		s, found, err := d.find(f.view, 7, &command.Command{MsgId: id}, false)
		if err != nil || found != (number < 3) || found && s.number != uint64(number) {
			t.Errorf("%s: number %d, found %v, %v", id, s.number, found, err)
		}
	}
	if _, found, err := d.find(f.view, 7, &command.Command{MsgId: "A", Principal: "other"}, false); found || err != nil {
		t.Errorf("the id of another principal: found %v, %v", found, err)
	}
}
