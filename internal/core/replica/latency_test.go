package replica

import (
	"bytes"
	"testing"
	"time"
)

const ms = int64(time.Millisecond)

// The clocks differ by an hour, and each node keeps the other's timestamp for a while.
func TestRoundTripNeedsNoCommonClock(t *testing.T) {
	const offset = int64(time.Hour)
	var a, b latencyMonitor
	a.SetVoters(1, []uint64{1, 2, 3})
	b.SetVoters(2, []uint64{1, 2, 3})
	now := ms
	for i := range latencyWindowSize {
		if known := a.Own().RoundTrip > 0; known != (i >= latencySamplesMin) {
			t.Fatalf("after %d samples the estimate is %+v", i, a.Own())
		}
		b.Receive(1, a.Report(2, now), offset+now+10*ms)
		a.Receive(2, b.Report(1, offset+now+200*ms), now+230*ms)
		a.Synced(ms)
		b.Synced(7 * ms)
		a.CloseInterval(0)
		b.CloseInterval(0)
		now += latencyInterval
	}
	if a.Own() != (latencyEstimate{ms, 40 * ms, 40 * ms}) || a.Of(2) != (latencyEstimate{7 * ms, 40 * ms, 40 * ms}) || a.Commit() != 47*ms {
		t.Errorf("own estimate %+v, the peer's %+v, commit %d", a.Own(), a.Of(2), a.Commit())
	}
	a.CloseInterval(now)
	if a.Of(2) != (latencyEstimate{}) || a.Commit() != 0 {
		t.Errorf("a silent peer still counts: %+v", a.Of(2))
	}
}

func FuzzReport(f *testing.F) {
	f.Add([]byte{1})
	f.Add(latencyReport{1, 2, 3, latencyEstimate{4, 5, 6}}.encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		if r, ok := decodeLatencyReport(data); ok && !bytes.HasPrefix(data, r.encode()) {
			t.Errorf("%x was read as %+v", data, r)
		}
	})
}
