package hub

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
)

func (m *memory) revise(users uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.users = users
}

// A watch whose client may no longer read is told nothing that is written afterwards, and
// hears why. Others go on.
func TestRightIsLost(t *testing.T) {
	m := newMemory()
	m.users = 3
	h := start(t, m)
	s := h.Stream(time.Hour)
	defer s.Close()
	var asked, fail atomic.Int32
	s.May = func(_ context.Context, key, _ string) (string, error) {
		switch {
		case fail.Add(-1) >= 0:
			return "", errors.New("failing")
		case key == "a":
			return "no", nil
		}
		asked.Add(1)
		return "", nil
	}
	for id, key := range []string{"", "a", "b"} {
		if id > 0 {
			watch1(t, s, int64(id), Spec{Key: key, Users: 3})
			want(t, s, Message{Kind: Created, Watch: int64(id), Revision: 1})
		}
	}
	m.write([]string{"a", "b"}, []byte("v"))
	for range 2 {
		if got := next(t, s); got.Kind != Events {
			t.Fatalf("got %+v", got)
		}
	}
	if asked.Load() > 0 {
		t.Errorf("asked %d times while the users were the same", asked.Load())
	}
	fail.Store(2)
	m.revise(4)
	m.write([]string{"a", "b"}, []byte("secret"))
	for range 2 {
		switch got := next(t, s); {
		case got.Kind == Canceled && got.Watch == 1 && got.Refused == "no":
		case got.Kind == Events && got.Watch == 2:
		default:
			t.Errorf("got %+v", got)
		}
	}
	m.revise(0) // everybody may read everything
	m.write([]string{"b"}, []byte("v"))
	want(t, s, Message{Kind: Events, Watch: 2, Revision: 4})
	if asked.Load() != 1 {
		t.Errorf("asked %d times", asked.Load())
	}
}

// Restored volumes can discard a grant and no key. Then only the auth revision falls.
func TestGrantIsDiscarded(t *testing.T) {
	m := newMemory()
	m.users = 5
	s := start(t, m).Stream(time.Hour)
	defer s.Close()
	s.May = func(context.Context, string, string) (string, error) { return "no", nil }
	watch1(t, s, 1, Spec{Key: "a", Users: 5})
	want(t, s, Message{Kind: Created, Watch: 1, Revision: 1})
	m.write([]string{"a"}, []byte("v"))
	want(t, s, Message{Kind: Events, Watch: 1, Revision: 2})

	m.revise(4)
	m.write([]string{"a"}, []byte("secret"))
	if got := next(t, s); got.Kind != Canceled || got.Refused != "no" {
		t.Errorf("got %+v, want the refusal", got)
	}
}

// A watch is authorized before it gets any event, also if it begins in the past.
func TestAuthorizedBeforeAnything(t *testing.T) {
	m := newMemory()
	m.users = 3
	m.write([]string{"a"}, []byte("v"))
	s := start(t, m).Stream(time.Hour)
	defer s.Close()
	s.May = func(context.Context, string, string) (string, error) { return "no", nil }
	for id, from := range []int64{0, 1} {
		watch1(t, s, int64(id)+1, Spec{Key: "a", From: from})
		want(t, s, Message{Kind: Created, Watch: int64(id) + 1, Revision: 2})
		want(t, s, Message{Kind: Canceled, Watch: int64(id) + 1, Revision: 2, Refused: "no"})
	}
}

// A client that cancels its watch while the permission check is refusing it gets no events, and the watch is not checked again.
func TestCancelDuringRefusedCheck(t *testing.T) {
	for name, c := range map[string]struct{ atHub, ofWatch uint64 }{
		"the hub has not seen that authentication is enabled": {0, 0},
		"the hub has not seen the revocation":                 {3, 3},
		"the hub has seen the revocation":                     {4, 3},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newMemory()
			m.users = c.atHub
			m.write([]string{"a"}, []byte("secret"))
			s := start(t, m).Stream(time.Hour)
			defer s.Close()
			checks := 0
			s.May = func(context.Context, string, string) (string, error) {
				checks++
				s.Cancel(1)
				return "no", nil
			}
			watch1(t, s, 1, Spec{Key: "a", From: 2, Users: c.ofWatch})
			want(t, s, Message{Kind: Created, Watch: 1, Revision: 2})

			m.revise(4) // without an event, so only pages of the history have this auth revision
			must.Equal(t, next(t, s).Kind, Canceled)
			s.Progress()
			must.Equal(t, next(t, s).Kind, Progress)
			must.Equal(t, checks, 1)
		})
	}
}

// A lagging node reports an old auth revision, or 0 from before authentication was enabled. The old permissions must not apply
// to the newer events that the hub has received from other nodes.
func TestLaggingNodeDoesNotOpenKeptEvents(t *testing.T) {
	for name, c := range map[string]struct {
		oldUsers   uint64
		beginAgain bool
	}{
		"a page from before authentication was enabled": {oldUsers: 0},
		"a page from before a revocation":               {oldUsers: 2},
		"the hub begins again at the lagging node":      {oldUsers: 0, beginAgain: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newMemory()
			m.users = 3
			h := start(t, m)
			reader := h.Stream(time.Hour)
			defer reader.Close()
			watch1(t, reader, 1, Spec{Key: "a"})
			want(t, reader, Message{Kind: Created, Watch: 1, Revision: 1})
			m.write([]string{"a"}, []byte("secret"))
			want(t, reader, Message{Kind: Events, Watch: 1, Revision: 2})
			watch1(t, reader, 2, Spec{Key: "a", From: 2}) // leaves a handout
			want(t, reader, Message{Kind: Created, Watch: 2, Revision: 2})
			want(t, reader, Message{Kind: Events, Watch: 2, Revision: 2})

			if c.beginAgain {
				h.begin(2, c.oldUsers)
			} else {
				must.Equal(t, h.take(&kvpb.FeedResponse{Revision: 1, Through: position.Wire(api.End(2)), AuthRevision: c.oldUsers}), nil)
			}
			stranger := h.Stream(time.Hour)
			defer stranger.Close()
			stranger.May = func(context.Context, string, string) (string, error) { return "no", nil }
			watch1(t, stranger, 1, Spec{Key: "a", From: 2, Users: c.oldUsers})
			want(t, stranger, Message{Kind: Created, Watch: 1, Revision: 2})
			must.Equal(t, next(t, stranger).Kind, Canceled)
		})
	}
}
