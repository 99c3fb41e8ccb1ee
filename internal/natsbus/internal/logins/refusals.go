package logins

import (
	"sync"
	"sync/atomic"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/natsbus/internal/accounts"
	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
)

// Refusal is a subscription or a message that a client's permissions did not allow.
type Refusal struct {
	Operation string // "subscribe" or "publish"
	Subject   string
	Address   string
	Principal string // empty if the client is anonymous or already disconnected
}

// OnRefusal sets a function that is called for every refusal, and must not block.
func (l *Logins) OnRefusal(f func(Refusal)) { l.refusals.report.Store(&f) }

// refusalLog finds refusals in the server's log, the only place where it reports them.
type refusalLog struct {
	server.Logger
	srv    *server.Server
	report atomic.Pointer[func(Refusal)] // nil before OnRefusal
	lookup sync.Mutex                    // Connz copies the list of connections, so allow only one call at a time
}

// Errorf implements server.Logger.
func (l *refusalLog) Errorf(format string, v ...any) {
	report := l.report.Load()
	if found, ok := natsx.ParseViolation(format, v); ok && report != nil {
		r := Refusal{Operation: "subscribe", Subject: found.Subject, Address: found.Address, Principal: l.principal(found.Connection)}
		if found.Publish {
			r.Operation = "publish"
		}
		(*report)(r)
	}
	l.Logger.Errorf(format, v...)
}

// principal returns the principal of a connection. It asks the server, because the connection's labels in a log message are stale
// after a second CONNECT.
func (l *refusalLog) principal(id uint64) string {
	l.lookup.Lock()
	defer l.lookup.Unlock()
	found, err := l.srv.Connz(&server.ConnzOptions{CID: id, Username: true})
	if err != nil || len(found.Conns) != 1 || found.Conns[0].Account == accounts.KV {
		return ""
	}
	return found.Conns[0].Account
}
