package flowcontrol

import (
	"net"
	"testing"
	"time"
)

type fakeSocket struct {
	net.Conn
	roundTrip time.Duration
	limited   bool
}

func (s *fakeSocket) SetReadBuffer(int) error {
	s.limited = true
	return nil
}

func TestFewDistantUploadersKeepTheirBuffers(t *testing.T) {
	b := socketBuffers{roundTrip: func(c net.Conn) time.Duration { return c.(*fakeSocket).roundTrip }}
	upload := func(what string, roundTrip time.Duration, want bool) *fakeSocket {
		s := &fakeSocket{roundTrip: roundTrip}
		if !b.limitNear(s) {
			b.limitExcess(s)
		}
		if s.limited != want {
			t.Fatalf("%s is limited: %t, want %t", what, s.limited, want)
		}
		return s
	}
	const far = 100 * time.Millisecond
	upload("a near connection", time.Millisecond, true)
	var last *fakeSocket
	for range distantUploadersMax {
		last = upload("a distant connection", far, false)
	}
	upload("one more", far, true)
	last.roundTrip = 0
	upload("the successor of a closed one", far, false)
}
