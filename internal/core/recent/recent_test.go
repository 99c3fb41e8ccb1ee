package recent

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func event(revision, sub int64) *kvpb.Event {
	return &kvpb.Event{Kv: &kvpb.KeyValue{Key: []byte("k"), ModRevision: revision}, Sub: sub}
}

const bytesMax = 1 << 16

func query(after api.Position, maxBytes int) *mvcc.EventQuery {
	return &mvcc.EventQuery{After: after, MaxBytes: maxBytes}
}

func TestPage(t *testing.T) {
	r := New(10, 0, bytesMax)
	if r.Add(nil, 10, 0) {
		t.Error("nothing new is a change")
	}
	if !r.Add([]*kvpb.Event{event(11, 0), event(11, 1), event(12, 0)}, 12, 4) || !r.Add(nil, 12, 5) {
		t.Error("events or a compaction are no change")
	}
	if _, ok := r.page(query(api.End(9), 1<<20)); ok {
		t.Error("it claims to know what was before it")
	}
	if _, ok := r.page(query(api.Position{Revision: 10, Sub: 3}, 1<<20)); ok {
		t.Error("it claims to know the rest of the revision that it begins with")
	}
	resp, ok := r.page(query(api.End(10), 1<<20))
	if !ok || len(resp.Events) != 3 || resp.Through.Revision != 12 || resp.Revision != 12 || resp.Compacted != 5 {
		t.Errorf("from its beginning: %v %v", resp, ok)
	}
	resp, _ = r.page(query(api.Position{Revision: 11, Sub: 0}, 1<<20))
	if len(resp.Events) != 2 || resp.Events[0].Sub != 1 {
		t.Errorf("from inside a revision: %v", resp)
	}
	resp, _ = r.page(query(api.End(10), 1))
	if len(resp.Events) != 1 || resp.Through.Revision != 11 || resp.Through.Sub != 0 {
		t.Errorf("a small page: %v", resp)
	}
	for rev := int64(13); rev < 17; rev++ {
		e := event(rev, 0)
		e.Kv.Value, e.Last = make([]byte, bytesMax/2), true
		r.Add([]*kvpb.Event{e}, rev, 4)
	}
	if r.window.Bytes() > bytesMax {
		t.Errorf("it holds %d bytes", r.window.Bytes())
	}
	if _, ok := r.page(query(api.End(14), 1<<20)); ok {
		t.Error("it claims to know what it has dropped")
	}
	if _, ok := r.page(query(api.Position{Revision: 15, Sub: 0}, 1<<20)); ok {
		t.Error("it claims to know the rest of a revision that it has dropped")
	}
	if resp, ok := r.page(query(api.End(15), 1<<30)); !ok || len(resp.Events) != 1 {
		t.Errorf("what it kept: %v %v", resp, ok)
	}
	r.Reset(20, 4)
	if _, ok := r.page(query(api.End(16), 1<<20)); ok {
		t.Error("it claims to know what happened in another state")
	}
}

func poll(t *testing.T, r *kvpb.FeedRequest) *Poll {
	t.Helper()
	p, err := NewPoll(r)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func after(revision int64) *kvpb.Position {
	return &kvpb.Position{Revision: revision, Sub: api.End(revision).Sub}
}

func TestPoll(t *testing.T) {
	r := New(10, 3, bytesMax)
	p := poll(t, &kvpb.FeedRequest{After: after(10)})
	look := func(what string, timeUp bool, want Next) *kvpb.FeedResponse {
		t.Helper()
		answer, next := p.Look(r, timeUp)
		if next != want {
			t.Errorf("%s: %v, want %v", what, next, want)
		}
		return answer
	}
	look("nothing new", false, Wait)
	look("nothing new", false, Wait)
	if a := look("time is up", true, Send); len(a.GetEvents()) != 0 {
		t.Errorf("answers %v", a)
	}
	r.Add(nil, 10, 5)
	if a := look("a compaction", false, Send); a.GetCompacted() != 5 {
		t.Errorf("answers %v", a)
	}
	p = poll(t, &kvpb.FeedRequest{After: after(10)})
	look("a compaction before", false, Wait)
	r.Add([]*kvpb.Event{event(11, 0)}, 11, 5)
	look("an event", false, Send)
	p = poll(t, &kvpb.FeedRequest{After: after(9)})
	look("older ones", false, Read)
}

// A poll for a range waits for an event in it, and covers what it has passed.
func TestPollOfARange(t *testing.T) {
	r := New(10, 3, bytesMax)
	p := poll(t, &kvpb.FeedRequest{After: after(10), Key: []byte("l"), RangeEnd: []byte("m")})
	r.Add([]*kvpb.Event{event(11, 0)}, 11, 3)
	if _, next := p.Look(r, false); next != Wait {
		t.Errorf("another key's event: %v, want to wait", next)
	}
	r.Add(nil, 12, 3)
	if a, next := p.Look(r, true); next != Send || len(a.Events) != 0 || a.Through.Revision != 12 {
		t.Errorf("time is up: %v %v", next, a)
	}
	in := event(13, 1)
	in.Kv.Key = []byte("l1")
	r.Add([]*kvpb.Event{event(13, 0), in, event(13, 2)}, 13, 3)
	a, next := p.Look(r, false)
	if next != Send || len(a.Events) != 1 || a.Events[0] != in || a.Through.Revision != 13 || a.Through.Sub != api.End(13).Sub {
		t.Errorf("an event in the range: %v %v", next, a)
	}
}

func TestPollIsBounded(t *testing.T) {
	for says, r := range map[string]*kvpb.FeedRequest{
		"after -1.0":   {After: &kvpb.Position{Revision: -1}},
		"after 1.-1":   {After: &kvpb.Position{Revision: 1, Sub: -1}},
		"max_bytes -1": {MaxBytes: -1},
		"wait of -1":   {WaitMillis: -1},
		"wait of 6000": {WaitMillis: api.MaxWaitMillis + 1},
	} {
		if _, err := NewPoll(r); api.KindOf(err) != api.KindBadRequest || !strings.Contains(err.Error(), says) {
			t.Errorf("%v: %v, want bad_request with %q", r, err, says)
		}
	}
	if p := poll(t, &kvpb.FeedRequest{MaxBytes: 1 << 40}); p.query.MaxBytes != BytesMax {
		t.Errorf("pages of %d bytes", p.query.MaxBytes)
	}
}

func TestPollOfAFollowerIsBounded(t *testing.T) {
	for asked, want := range map[int64]int{0: BytesMax, 100: 100, BytesMax + 1: BytesMax + 1, 1 << 40: 2 * BytesMax} {
		r := &kvpb.FeedRequest{MaxBytes: asked}
		p := poll(t, r)
		if p.AllowFollower(r); p.query.MaxBytes != want {
			t.Errorf("max_bytes %d gives pages of %d bytes, want %d", asked, p.query.MaxBytes, want)
		}
	}
}

func TestSkip(t *testing.T) {
	r := New(10, 0, bytesMax)
	r.Add([]*kvpb.Event{event(11, 0)}, 11, 0)
	for revision := int64(14); revision < 16; revision++ { // 13 lacks events
		r.Skip(13)
		r.Add([]*kvpb.Event{event(12, 0), event(13, 0), event(revision, 0)}, revision, 0)
	}
	for _, after := range []api.Position{api.End(10), api.End(12), {Revision: 13}} {
		if resp, ok := r.page(query(after, 1<<20)); ok {
			t.Errorf("after %v: %v", after, resp)
		}
	}
	if resp, ok := r.page(query(api.End(13), 1<<20)); !ok || len(resp.Events) != 2 {
		t.Errorf("after it: %v", resp)
	}
}
