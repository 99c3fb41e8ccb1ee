package session

import (
	"testing"
	"testing/synctest"
	"time"
)

type visitorStub struct{ left bool }

func (v *visitorStub) leave() { v.left = true }

// TestIdle: a session ends when nobody has used it for a while, and pages that renew
// themselves do not count.
func TestIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s sessions[*visitorStub]
		v := &visitorStub{}
		key, _ := s.begin(v)
		for range 3 {
			time.Sleep(idleTime - time.Second)
			if _, ok := s.get(key, true); !ok {
				t.Fatal("it ended while it was used")
			}
		}
		time.Sleep(idleTime - time.Second)
		if _, ok := s.get(key, false); !ok {
			t.Fatal("it ended too early")
		}
		time.Sleep(time.Second)
		synctest.Wait()
		if _, ok := s.get(key, true); ok || !v.left {
			t.Error("it goes on")
		}
	})
}

func TestSessionsMax(t *testing.T) {
	var s sessions[*visitorStub]
	v := &visitorStub{}
	for range sessionsMax {
		s.begin(v)
	}
	if _, ok := s.begin(v); ok {
		t.Error("there is no limit")
	}
	s.endAll()
	if _, ok := s.begin(v); !ok {
		t.Error("sessions that ended count")
	}
	s.endAll()
}
