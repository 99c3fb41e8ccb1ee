package natsbus

import (
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"time"
)

// serverLog passes a server's log to slog. It is also the only place where the
// server tells two things that it has no API for: that it could not listen,
// and that a route closed.
type serverLog struct {
	log *slog.Logger
	// routeClosed, where set, is called with the name of the other server, or
	// "" where the log does not give it. It must return at once: the server
	// holds locks.
	routeClosed func(remote string)

	handshakes handshakeLogs

	once  sync.Once
	fatal chan error // the first fatal message

	mu   sync.Mutex
	told map[string]*repeated // errors and warnings, by what they say
}

// repeated is a text that the server says again and again: each account's route
// is tried every second for as long as another server refuses it.
type repeated struct {
	at    time.Time // when it was last logged
	since int       // how often it has come since
}

const (
	// repeatAfter is how long a text that was logged is only counted.
	repeatAfter = 10 * time.Minute
	// textsMax bounds the texts that are remembered.
	textsMax = 256
)

func newServerLog(log *slog.Logger, routeClosed func(string)) *serverLog {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	return &serverLog{log: log, routeClosed: routeClosed, handshakes: newHandshakeLogs(log), fatal: make(chan error, 1), told: map[string]*repeated{}}
}

const (
	routeClosedText = "Router connection closed"
	routeRemoteText = "Remote: "
)

// expected are warnings of how this package means the server to be: the
// passwords are random and never leave the process, and a Raft message may be large.
// The first try to reach a server that is only being started fails; see reportEvery.
// A principal has an account only on the servers where it has logged in. What verifies
// a route's certificate is the configuration's VerifyConnection. Websockets are as open as
// the port for all other clients.
var expected = []string{
	"Plaintext passwords detected", "Maximum payloads over", "Error trying to connect to route (attempt 1)",
	"Unknown account", "TLS certificate chain and hostname of solicited routes will not be verified",
	"Websocket not configured with TLS",
}

// Noticef implements server.Logger.
func (l *serverLog) Noticef(format string, v ...any) {
	text := fmt.Sprintf(format, v...)
	if l.routeClosed != nil && strings.Contains(text, routeClosedText) {
		_, remote, _ := strings.Cut(text, routeRemoteText)
		l.routeClosed(remote)
	}
	l.log.Debug(text)
}

// Fatalf implements server.Logger. The process is not ended: the start fails.
func (l *serverLog) Fatalf(format string, v ...any) {
	text := fmt.Sprintf(format, v...)
	l.log.Error(text)
	l.once.Do(func() { l.fatal <- fmt.Errorf("%s", text) })
}

// Errorf implements server.Logger. What the server calls an error is, for the
// process around it, another server or client that cannot be reached.
func (l *serverLog) Errorf(format string, v ...any) { l.warn(fmt.Sprintf(format, v...)) }

// Warnf implements server.Logger.
func (l *serverLog) Warnf(format string, v ...any) { l.warn(fmt.Sprintf(format, v...)) }

// connection is what tells one connection to a machine from the next: what the server
// puts before what it says of it, the port of this side, and the number of the try.
var connection = regexp.MustCompile(`^(\S+):[0-9]+ - [a-z]+:[0-9]+ - |:[0-9]+->|attempt [0-9]+`)

// meanings are what some texts say about how the cluster was set up.
var meanings = map[string]string{
	`authentication error - User "route"`: "a server with a different cluster secret tried to join: --secret-file must have the same contents everywhere",
	"Leafnode Error 'Maximum Payload":     "a NATS server closed its leaf link because a message was too large: set --leaf-max-payload-bytes to that server's max_payload",
	"Authorization Violation":             "the other server has a different cluster secret: --secret-file must have the same contents everywhere",
	"maximum subscriptions exceeded":      "further subscriptions of this connection or leaf link get no events, and its watches deliver seconds late: raise --max-subscriptions",
	"Rejecting connection, cluster name":  "a server of another cluster tried to join: --cluster-token and the names in --peers must be the same everywhere",
}

// warn logs a text once in repeatAfter, whichever connection to a machine it is of.
func (l *serverLog) warn(text string) {
	text = withoutInput(text)
	if l.handshakes.take(text) {
		return
	}
	for _, e := range expected {
		if strings.Contains(text, e) {
			l.log.Debug(text)
			return
		}
	}
	again, now := l.again(connection.ReplaceAllString(text, "$1 "), time.Now())
	if !now {
		return
	}
	var attrs []any
	for part, meaning := range meanings {
		if strings.Contains(text, part) {
			attrs = append(attrs, "meaning", meaning)
		}
	}
	if again > 0 {
		attrs = append(attrs, "repeated", again)
	}
	l.log.Warn(text, attrs...)
}

// again counts a text, and tells whether it is to be logged now and how often it
// has come since that was done.
func (l *serverLog) again(text string, now time.Time) (times int, log bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.told[text]
	switch {
	case r == nil && len(l.told) >= textsMax:
		clear(l.told)
		fallthrough
	case r == nil:
		l.told[text] = &repeated{at: now}
		return 0, true
	}
	if r.since++; now.Sub(r.at) < repeatAfter {
		return 0, false
	}
	times = r.since
	r.at, r.since = now, 0
	return times, true
}

// Debugf implements server.Logger; the server calls it only where debugging is on.
func (l *serverLog) Debugf(string, ...any) {}

// Tracef implements server.Logger; tracing is never on.
func (l *serverLog) Tracef(string, ...any) {}
