package retry

import "time"

const (
	// minSilence is the silence that a connection without delay is allowed.
	minSilence = 900 * time.Millisecond
	// longSilence bounds the wait for the only server, and for an upload that shows no progress.
	longSilence = 30 * time.Second
	// slowestUpload is the rate, in bytes per second, that such an upload is assumed to have.
	slowestUpload = 32 << 10
	maxDoublings  = 5
)

// Greeting says who answered a new connection to the address of a silent one.
type Greeting int

// The results of a probe.
const (
	Nobody Greeting = iota
	SameServer
	OtherServer
)

// Silence is what is known about a connection whose ping is unanswered.
type Silence struct {
	For         time.Duration // since a byte has moved
	RoundTrip   time.Duration
	Uploading   int64 // bytes of large requests that are unanswered
	Interrupted int   // connections that were left during uploads, since one has succeeded
	OnlyAddress bool  // the client knows no other
	Greeting    Greeting
	GreetedAt   time.Duration // the value of For then
}

func (s Silence) scaled(d time.Duration) time.Duration { return d << min(s.Interrupted, maxDoublings) }

func (s Silence) allowed() time.Duration { return s.scaled(minSilence + 4*s.RoundTrip) }

// Probe reports whether a Greeting is needed. It is asked for early, so that it delays no failover.
func (s Silence) Probe() bool {
	return s.Greeting == Nobody && (s.Uploading > 0 || s.OnlyAddress) && s.For >= s.allowed()/3
}

// Leave reports whether the connection is to be given up.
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
