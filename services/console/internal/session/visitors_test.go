package session

import (
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/kvorumtest"
)

func TestConnectionOutlivesItsSessionWhileItIsHeld(t *testing.T) {
	v := newVisitor(kvorumtest.Start(t).Connect(), "alice")
	release := v.Hold()
	v.leave()
	must.Get(v.Put(t.Context(), "/k", nil))
	release()
	must.Equal(t, v.Conn().IsClosed(), true)
}
