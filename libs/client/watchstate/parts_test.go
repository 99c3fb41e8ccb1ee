package watchstate

import (
	"testing"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestRevisionInParts(t *testing.T) {
	const events, together = 100, 4
	event := func(sub int64) *kvpb.Event {
		return &kvpb.Event{Sub: sub, Last: sub == events-1, Kv: &kvpb.KeyValue{Key: []byte("k"), ModRevision: 2}}
	}
	size := together * eventBytes(event(0))
	s := New(Config{Since: new(api.End(1)), PartBytes: size, Limits: Limits{ReadyBytes: 2 * size, BufferBytes: size}})
	for got := int64(0); got < events; {
		for q, ok := s.Question(); ok && q.Since.Revision < 3; q, ok = s.Question() {
			next := int64(0)
			if q.Since.Revision == 2 {
				next = q.Since.Sub + 1
			}
			if next-got > 4*together {
				t.Fatalf("it asks for event %d while its reader has %d", next, got)
			}
			a := Answer{Events: []*kvpb.Event{event(next)}, Through: api.Position{Revision: 2, Sub: next}, More: true}
			if next == events-1 {
				a.Through, a.More = api.End(2), false
			}
			s.Answer(q, a)
		}
		r, ok := s.Pop()
		got += together
		if !ok || len(r.Events) != together || r.Events[0].Sub != got-together || r.More != (got < events) {
			t.Fatalf("the part up to %d is %+v", got, r)
		}
		if want := (api.Position{Revision: 2, Sub: got - 1}); r.More && s.Through() != want {
			t.Fatalf("through %v, want %v", s.Through(), want)
		}
	}
}
