package embedded

import (
	"cmp"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
)

// Log passes a NATS server's log to slog. It also detects events that the server reports only in its log: a failure to listen,
// and the opening and closing of routes.
type Log struct {
	log *slog.Logger
	// routeClosed, if set, is called when a route closes. It gets the name of the other server, or "" if the log does not name
	// that server. It must return at once, because the NATS server holds locks.
	routeClosed func(remote string)
	// routeRegistered, where set, is called with the id of a new route connection.
	routeRegistered func(id uint64)
	// otherClusterName, where set, is called when a route is refused for its NATS cluster name, after a valid login.
	otherClusterName func()
	// refused has the ids of the route connections that the Guard has refused. An id is removed when the NATS server logs its own
	// error about that connection, which is suppressed.
	refused sync.Map

	handshakes handshakeLogs

	once  sync.Once
	fatal chan error // the first fatal message

	mu   sync.Mutex
	told map[string]*repeated // recent errors and warnings, by their text
}

// repeated tracks a message that the NATS server logs again and again. For example, the server retries each account's route every
// second, for as long as another server refuses the route.
type repeated struct {
	at    time.Time // when the message was last logged
	since int       // how often the message has occurred since it was last logged
}

const (
	// repeatAfter is how long after logging a message its repeats are counted instead of logged.
	repeatAfter = 10 * time.Minute
	// textsMax bounds the number of distinct messages whose repeats are tracked.
	textsMax = 256
)

// NewLog returns a Log that writes to log, or discards if that is nil. routeClosed may be nil.
func NewLog(log *slog.Logger, routeClosed func(string)) *Log {
	log = cmp.Or(log, slog.New(slog.DiscardHandler))
	return &Log{log: log, routeClosed: routeClosed, handshakes: newHandshakeLogs(log), fatal: make(chan error, 1), told: map[string]*repeated{}}
}

// Noticef implements server.Logger.
func (l *Log) Noticef(format string, v ...any) {
	text := fmt.Sprintf(format, v...)
	if remote, ok := natsx.RouteClosed(text); ok && l.routeClosed != nil {
		l.routeClosed(remote)
	}
	if natsx.OwnSlowConsumer(text) {
		l.warn(text)
		return
	}
	l.log.Debug(text)
}

// Fatalf implements server.Logger. It makes Start fail, instead of ending the process.
func (l *Log) Fatalf(format string, v ...any) {
	text := fmt.Sprintf(format, v...)
	l.log.Error(text)
	l.once.Do(func() { l.fatal <- fmt.Errorf("%s", text) })
}

// Errorf implements server.Logger. It logs a warning, because the server's errors concern other servers and clients, not this
// process.
func (l *Log) Errorf(format string, v ...any) {
	if id, ok := natsx.RouteOf(format); ok {
		if l.otherClusterName != nil && natsx.OtherClusterName(format) {
			l.otherClusterName()
		}
		if _, explained := l.refused.LoadAndDelete(id); explained {
			return
		}
	}
	if !natsx.UnknownAccount(format) {
		l.warn(fmt.Sprintf(format, v...))
	}
}

// Warnf implements server.Logger.
func (l *Log) Warnf(format string, v ...any) { l.warn(fmt.Sprintf(format, v...)) }

// warn logs a message at most once per repeatAfter. Messages about different connections to the same machine count as repeats if
// they are otherwise equal.
func (l *Log) warn(text string) {
	text = natsx.WithoutInput(text)
	if l.handshakes.take(text) {
		return
	}
	if natsx.Expected(text) {
		l.log.Debug(text)
		return
	}
	again, now := l.again(natsx.WithoutConnection(text), time.Now())
	if !now {
		return
	}
	var attrs []any
	if meaning := natsx.Meaning(text); meaning != "" {
		attrs = append(attrs, "meaning", meaning)
	}
	if again > 0 {
		attrs = append(attrs, "repeated", again)
	}
	l.log.Warn(text, attrs...)
}

// again counts an occurrence of a message. It reports whether to log the message now, and how often it has occurred since it was
// last logged.
func (l *Log) again(text string, now time.Time) (times int, log bool) {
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
	r.since++
	if now.Sub(r.at) < repeatAfter {
		return 0, false
	}
	times = r.since
	r.at, r.since = now, 0
	return times, true
}

// Debugf implements server.Logger. Debug messages are not logged.
func (l *Log) Debugf(format string, _ ...any) {
	if id, ok := natsx.RouteRegistered(format); ok && l.routeRegistered != nil {
		l.routeRegistered(id)
	}
}

// Tracef implements server.Logger; tracing is never on.
func (l *Log) Tracef(string, ...any) {}
