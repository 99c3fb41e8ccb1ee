package mvcc

import (
	"cmp"
	"maps"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// modelReader compares random reads of a state with the model as of the same entry.
type modelReader struct {
	t *testing.T
	g *generator
	m *model
	p *Published
}

func must(t *testing.T, err error) {
	if err != nil {
		t.Helper()
		t.Fatal(err)
	}
}

func (r modelReader) fatalf(format string, args ...any) {
	r.t.Helper()
	r.t.Fatalf("as of entry %d, revision %d, compacted %d: "+format, append([]any{r.p.Index, r.p.Revision, r.p.Compacted}, args...)...)
}

// same compares an answer, or the kind of its error.
func (r modelReader) same(ask any, got proto.Message, err error, want proto.Message, wantErr *api.Error) {
	r.t.Helper()
	if wantErr != nil && api.KindOf(err) != wantErr.Kind || wantErr == nil && (err != nil || !proto.Equal(got, want)) {
		r.fatalf("%T %v:\n got %.3000v %v\nwant %.3000v %v", ask, ask, got, err, want, wantErr)
	}
}

// readAll does every kind of read.
func (r modelReader) readAll() {
	if m, p := r.m, r.p; p.Revision != m.revision() || p.Compacted != m.compacted || p.Keys() != int64(len(m.current())) || !proto.Equal(p.Roster, m.roster) {
		r.fatalf("%d keys and %v, want revision %d, compacted %d, %d keys and %v", p.Keys(), p.Roster, m.revision(), m.compacted, len(m.current()), m.roster)
	}
	for range 3 {
		r.g.chooseKeys()
		r.g.revision = oneOf(r.g, r.p.Revision, r.p.Compacted+r.g.Int64N(r.p.Revision-r.p.Compacted+1))
		r.ranges(r.g.ranges())
		r.ranges(r.g.ranges())
		q := EventQuery{After: api.End(r.g.rev() - 1), PrevKV: r.g.chance(50), Limit: oneOf(r.g, 0, 0, 3), MaxBytes: oneOf(r.g, 0, 0, 200)}
		q.Key, q.RangeEnd = r.g.bounds(70)
		r.events(q)
		r.revisionAt()
		r.rangeAt(r.someRange())
	}
	r.versions(r.someRange())
	r.leases()
	r.users()
	r.retention()
	r.buckets()
}

// readHistory reads all keys, and all events that are not compacted.
func (r modelReader) readHistory() {
	r.ranges(&kvpb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
	r.events(EventQuery{After: api.End(max(r.p.Compacted-1, 0))})
}

func (r modelReader) ranges(ask *kvpb.RangeRequest) {
	want, wantErr := r.m.rangeOf(ask, r.m.current(), r.m.revision(), r.m.compacted)
	if wantErr == nil && len(want.Kvs) > 0 && r.g.chance(20) {
		ask.MaxBytes = 1 + r.g.Int64N(500)
	}
	got, err := r.p.Range(ask)
	if n := len(got.GetKvs()); ask.MaxBytes > 0 && n > 0 && n < len(want.Kvs) {
		want.Kvs, want.More = want.Kvs[:n], true
	}
	r.same(ask, got, err, want, wantErr)
}

func (r modelReader) events(q EventQuery) {
	start := q.After.Revision + 1
	var want, got []*kvpb.Event
	for rev := start; rev <= r.p.Revision; rev++ {
		for _, e := range r.m.events[rev] {
			if len(q.Key) > 0 && !keyspace.Contains(q.Key, q.RangeEnd, e.Kv.Key) {
				continue
			}
			want = append(want, e)
			if !q.PrevKV || rev == r.p.Compacted {
				want[len(want)-1] = withoutPrev(want[len(want)-1:])[0]
			}
		}
	}
	for more := true; more; {
		if r.g.chance(50) {
			var err error
			q.After, err = r.p.SkipUnchanged(q.Key, q.RangeEnd, q.After)
			must(r.t, err)
		}
		page, err := r.p.Events(q)
		if (start < r.p.Compacted || start == r.m.restored && r.m.eventsLost) && api.KindOf(err) == api.KindCompacted {
			return
		}
		if err != nil || start < r.p.Compacted || page.More && !page.Through.After(q.After) || !page.More && start <= r.p.Revision && page.Through != api.End(r.p.Revision) {
			r.fatalf("events %+v: %+v, %v", q, page, err)
		}
		got, more, q.After = append(got, page.Events...), page.More, page.Through
	}
	if !sameEvents(got, want) {
		r.fatalf("events from %d, %+v:\n got %.300v\nwant %.300v", start, q, got, want)
	}
}

// someTime is most often that of a recent revision, or next to it.
func (r modelReader) someTime() int64 {
	revision := max(1, r.p.Revision-int64(r.g.ExpFloat64()*20))
	return cmp.Or(oneOf(r.g, r.m.timeOf(revision), r.m.timeOf(revision), r.m.now), modelEpoch) + oneOf[int64](r.g, -1, 0, 0, 1, 6)
}

func (r modelReader) revisionAt() {
	time, now := r.someTime(), max(r.m.now, modelEpoch)+5
	got, err := r.p.RevisionAt(time, now)
	want, kind := r.m.revisionAt(time), api.Kind("")
	switch early := r.m.since == 0 || time < r.m.since; {
	case time > now:
		kind = api.KindFutureRevision
	case want < r.m.compacted, early && (r.m.timeOf(want) == 0 || err != nil): // a restored revision may have lost its time
		kind = api.KindCompacted
	}
	if api.KindOf(err) != kind || kind == "" && (err != nil || got != want) {
		r.fatalf("the revision at %d is %d, %v; want %d, %q", time, got, err, want, kind)
	}
}

// leases compares all that can be read of leases and one lock.
func (r modelReader) leases() {
	now := r.m.current()
	if got, want := scanTimers(r.t, r.p), timersOf(r.m, now); !got.same(want) {
		r.fatalf("timers %v, want %v", got, want)
	}
	ids := slices.SortedFunc(maps.Keys(r.m.leases), func(a, b int64) int { return cmp.Compare(uint64(a), uint64(b)) })
	after, limit := oneOf(r.g, 0, r.g.lease()), r.g.Int64N(3)
	ids = slices.DeleteFunc(ids, func(id int64) bool { return uint64(id) <= uint64(after) })
	want := &kvpb.LeaseListResponse{Revision: r.p.Revision, Ids: ids}
	want.More = limit > 0 && limit < int64(len(ids))
	if want.More {
		want.Ids = ids[:limit]
	}
	got, err := r.p.Leases(after, limit)
	r.same("leases", got, err, want, nil)
	for _, id := range someLeases {
		want, wantErr := &kvpb.LeaseInfoResponse{Revision: r.p.Revision, Id: id, TtlMillis: r.m.leases[id].ttl}, (*api.Error)(nil)
		for _, key := range now.attached(id) {
			want.Keys = append(want.Keys, []byte(key))
		}
		if want.TtlMillis == 0 {
			wantErr = &api.Error{Kind: api.KindLeaseNotFound}
		}
		got, err := r.p.Lease(id, true)
		r.same(id, got, err, want, wantErr)
	}
	queue := now.contenders([]byte("a"), r.p.Roster)
	sameQueue(r.t, r.p, []byte("a"), queue[:min(1+r.g.IntN(3), len(queue))])
}

// users compares what a restore keeps of users and roles.
func (r modelReader) users() {
	got, want := r.p.Auth, r.m.users
	sameUser := func(a, b *command.AuthUser) bool {
		return string(a.Password) == string(b.Password) && slices.Equal(a.Roles, b.Roles)
	}
	if got.Settings.Enabled != want.Settings.Enabled || (r.p.Permit(auth.Anonymous, nil) != nil) != want.Settings.Enabled ||
		!maps.EqualFunc(got.Users, want.Users, sameUser) || !maps.EqualFunc(got.Roles, want.Roles, func(a, b *command.AuthRole) bool { return proto.Equal(a, b) }) {
		r.fatalf("users and roles:\n got %v\nwant %v", *got, *want)
	}
}
