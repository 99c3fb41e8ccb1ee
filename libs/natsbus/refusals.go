package natsbus

import (
	"sync"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/libs/natsbus/internal/natsx"
)

// Refusal is a subscription or a message that a client's permissions did not allow.
type Refusal struct {
	Operation string // "subscribe" or "publish"
	Subject   string
	Address   string
	Principal string // empty if the client is anonymous or already disconnected
}

// OnRefusal has the server report every refusal to f, which must not block. Call it at most
// once. Leaf nodes enforce permissions on their own side and report nothing.
func (b *ClientBus) OnRefusal(f func(Refusal)) {
	srv := b.server.NATS
	srv.SetLoggerV2(&refusalLog{Logger: srv.Logger(), srv: srv, report: f}, false, false, false)
}

// refusalLog finds refusals in the server's log, the only place where it reports them.
type refusalLog struct {
	server.Logger
	srv    *server.Server
	report func(Refusal)
	lookup sync.Mutex // Connz copies the list of connections: limit that to one CPU
}

// Errorf implements server.Logger.
func (l *refusalLog) Errorf(format string, v ...any) {
	if found, ok := natsx.ParseViolation(format, v); ok {
		r := Refusal{Operation: "subscribe", Subject: found.Subject, Address: found.Address, Principal: l.principal(found.Connection)}
		if found.Publish {
			r.Operation = "publish"
		}
		l.report(r)
	}
	l.Logger.Errorf(format, v...)
}

// principal asks the server, because the log's labels are stale after a second CONNECT.
func (l *refusalLog) principal(id uint64) string {
	l.lookup.Lock()
	defer l.lookup.Unlock()
	found, err := l.srv.Connz(&server.ConnzOptions{CID: id, Username: true})
	if err != nil || len(found.Conns) != 1 || found.Conns[0].Account == accountKV {
		return ""
	}
	return found.Conns[0].Account
}
