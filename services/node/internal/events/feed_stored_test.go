package events

import (
	"context"
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
)

func emptyMachine(t *testing.T) *mvcc.Machine {
	return must.In(t).Get(mvcc.Open(memstore.New(nil).State(), 0))
}

func applyCommands(t *testing.T, m *mvcc.Machine, commands ...*command.Command) {
	must.In(t).Get(m.Apply([]mvcc.Entry{{Index: m.Published().Index + 1, Term: 1, Commands: commands}}))
}

// putNumbered puts the keys with the numbers [from, to), each in a revision of its own.
func putNumbered(t *testing.T, m *mvcc.Machine, format string, from, to int) {
	var commands []*command.Command
	for i := from; i < to; i++ {
		commands = append(commands, &command.Command{Op: &command.Command_Put{Put: &kvpb.PutRequest{Key: fmt.Appendf(nil, format, i)}}})
		if len(commands) == 100 || i == to-1 {
			applyCommands(t, m, commands...)
			commands = nil
		}
	}
}

func feedOf(t *testing.T, m *mvcc.Machine, history func(*mvcc.Published, mvcc.EventQuery) (*mvcc.EventPage, error), unchanged proof) *Feed {
	return NewFeed(t.Context(), FeedOptions{
		Term: func() uint64 { return 1 }, State: m.Published, Barrier: func(context.Context, *mvcc.Published) bool { return true },
		Compacted: history, Unchanged: unchanged,
	})
}

// Watches of single keys do not read the changes of other keys at all, even if those are their direct neighbours.
func TestSmallRangesSkipTheHistory(t *testing.T) {
	const changes, watches = 20_000, 20
	m := emptyMachine(t)
	putNumbered(t, m, "/k/%d", 0, changes)
	putNumbered(t, m, "/k/%d-watched", 0, watches)
	var read int64
	f := feedOf(t, m, func(p *mvcc.Published, q mvcc.EventQuery) (*mvcc.EventPage, error) {
		page, err := p.Events(q)
		if err == nil {
			read += page.Through.Revision - q.After.Revision
		}
		return page, err
	}, nil)
	for i := range watches {
		page := must.In(t).Get(pollFeed(f, FanOutPoll, &kvpb.FeedRequest{After: position.Wire(api.End(1)), Key: fmt.Appendf(nil, "/k/%d-watched", i)}))
		if got := page.GetEvents(); len(got) != 1 || got[0].GetKv().GetModRevision() != int64(2+changes+i) {
			t.Fatalf("watch %d gets %v, want the put of revision %d", i, got, 2+changes+i)
		}
	}
	if most := int64(2 * watches * watches); read > most {
		t.Errorf("%d watches have read %d changes, want at most %d", watches, read, most)
	}
}

// A poll reads only a part of a large compaction that no checkpoint has summarized yet. It must then be repeated, not refused.
func TestProofAfterManyDeletes(t *testing.T) {
	const keys = 45_000
	m := emptyMachine(t)
	deletes := OpenCompactedDeletes(t.TempDir(), m.Published(), discardLog)
	for from := 0; from < keys; from += 5000 {
		putNumbered(t, m, "/sessions/%d", from, from+5000)
		applyCommands(t, m, &command.Command{Op: &command.Command_DeleteRange{DeleteRange: &kvpb.DeleteRangeRequest{Key: []byte("/sessions/"), RangeEnd: []byte("/sessions0")}}})
	}
	applyCommands(t, m, &command.Command{Op: &command.Command_Compact{Compact: &kvpb.CompactRequest{Revision: m.Published().Revision}}})
	f := feedOf(t, m, nil, deletes.Unchanged)
	for i, step := range []struct {
		key  string
		want api.Kind
	}{{"/quiet", api.KindUnavailable}, {"/quiet", ""}, {"/sessions/0", api.KindCompacted}, {"/sessions/44999", api.KindCompacted}} {
		_, err := pollFeed(f, ClientPoll, &kvpb.FeedRequest{After: position.Wire(api.End(1)), Key: []byte(step.key)})
		if api.KindOf(err) != step.want {
			t.Errorf("poll %d, of %s, returns %v, want %q", i, step.key, err, step.want)
		}
	}
}
