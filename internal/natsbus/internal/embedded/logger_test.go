package embedded

import (
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/natsbus/internal/testkit"
)

// A text that comes every second, each time of another connection, is logged once.
func TestRepeatedTexts(t *testing.T) {
	var log testkit.LogBuffer
	l := NewLog(log.Logger(), nil)
	for i := range 300 {
		l.Errorf(`127.0.0.1:%d - rid:%d - authentication error - User "route"`, 4000+i, i)
		l.Errorf("10.0.0.%d:7000 - rid:%d - Route Error 'Authorization Violation'", i%2, i)
		l.Errorf("10.0.0.1:7000 - rid:%d - Error flushing: writev tcp 10.0.0.2:%d->10.0.0.1:7000: writev: broken pipe", i, 5000+i)
		l.Errorf("Error trying to connect to route (attempt %d): dial tcp 10.0.0.1:7000: connect: connection refused", i)
	}
	if n := log.Count("level=WARN"); n != 5 || !log.Contains("--secret-file") {
		t.Errorf("%d lines", n)
	}
	if times, now := l.again("x", time.Now()); times != 0 || !now {
		t.Error("a new text is not logged")
	}
	if times, now := l.again("x", time.Now().Add(repeatAfter)); times != 1 || !now {
		t.Errorf("after a while: %d %v", times, now)
	}
}

// formatted records that it was formatted.
type formatted bool

func (f *formatted) String() string { *f = true; return "" }

func TestRemoteSubscriptionsCostNoLogLine(t *testing.T) {
	var subject formatted
	NewLog(nil, nil).Errorf("127.0.0.1:6222 - rid:7 - Unknown account %q for remote subject %q", "7", &subject)
	if subject {
		t.Error("the message is formatted")
	}
}
