package retry

import "time"

const (
	// minSilence is how long a connection without latency may be silent before the client abandons it.
	minSilence = 900 * time.Millisecond
	// longSilence is how long the client keeps a silent connection if it knows no other server. It also limits the extra time
	// that is allowed for an upload of large requests that shows no progress.
	longSilence = 30 * time.Second
	// slowestUpload is the rate, in bytes per second, that is assumed for an upload of large requests that shows no progress.
	slowestUpload = 32 << 10
	maxDoublings  = 5
)

// Greeting says which server answered a probe. A probe is a second connection that the client opens to the address of a silent
// connection.
type Greeting int

// The results of a probe.
const (
	Nobody Greeting = iota
	SameServer
	OtherServer
)

// Silence is what is known about a connection whose ping is unanswered.
type Silence struct {
	For         time.Duration // the time since a byte was last transferred
	RoundTrip   time.Duration
	Uploading   int64 // bytes of large requests that are unanswered
	Interrupted int   // connections abandoned during an upload since an upload last succeeded
	OnlyAddress bool  // the client knows no other address
	Greeting    Greeting
	GreetedAt   time.Duration // the value of For when the probe was answered
}

func (s Silence) scaled(d time.Duration) time.Duration { return d << min(s.Interrupted, maxDoublings) }

func (s Silence) allowed() time.Duration { return s.scaled(minSilence + 4*s.RoundTrip) }

// Probe reports whether the client should now open a second connection to the silent connection's address, to see which server
// answers. It does so early, so that the probe does not delay a failover.
func (s Silence) Probe() bool {
	return s.Greeting == Nobody && (s.Uploading > 0 || s.OnlyAddress) && s.For >= s.allowed()/3
}

// Leave reports whether the client should abandon the connection.
func (s Silence) Leave() bool {
	switch {
	case s.Greeting == SameServer:
		upload := time.Duration(s.Uploading/slowestUpload) * time.Second
		return s.For >= s.GreetedAt+s.allowed()+s.scaled(min(upload, longSilence))
	case s.Greeting == Nobody && s.OnlyAddress:
		return s.For >= max(longSilence, s.allowed())
	}
	return s.For >= s.allowed()
}
