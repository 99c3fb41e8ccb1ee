package keys

import (
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/kvorumtest"
)

// stack is a storage node in this process.
type stack struct {
	t      *testing.T
	client *client.Client
}

func start(t *testing.T) *stack {
	t.Helper()
	t.Parallel()
	return &stack{t: t, client: kvorumtest.Start(t).Connect()}
}

func (s *stack) put(key, value string, opts ...client.WriteOption) int64 {
	s.t.Helper()
	r, err := s.client.Put(s.t.Context(), key, []byte(value), opts...)
	must.OK(s.t, err)
	return r.Revision
}

func (s *stack) remove(key string) {
	s.t.Helper()
	must.OK(s.t, must.Err(s.client.Delete(s.t.Context(), key)))
}

// lives writes a key, deletes it and writes it again, with other writes between.
func (s *stack) lives() {
	s.put("/k", "one")
	s.put("/other", "")
	s.put("/k", "two")
	s.remove("/k")
	s.put("/other", "")
	s.put("/k", "three")
	s.put("/other", "")
}
