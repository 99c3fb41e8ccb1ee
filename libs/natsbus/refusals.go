package natsbus

import (
	"regexp"
	"strconv"
	"sync"

	"github.com/nats-io/nats-server/v2/server"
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
	srv := b.server.srv
	srv.SetLoggerV2(&refusalLog{Logger: srv.Logger(), srv: srv, report: f}, false, false, false)
}

// refusalLog finds refusals in the server's log, the only place where it reports them.
type refusalLog struct {
	server.Logger
	srv    *server.Server
	report func(Refusal)
	lookup sync.Mutex // Connz copies the list of connections: limit that to one CPU
}

const quotedString = `"(?:[^"\\]|\\.)*"`

// violation matches the format string, into which the server has already put the client's
// labels and a subscription's subject. Clients choose both, so the match is anchored.
var violation = regexp.MustCompile(`^(\S+) - [cw]id:(\d+)(?: - ` + quotedString + `)* - ` +
	`(?:Subscription Violation - Subject (` + quotedString + `)|Publish Violation - Subject %q$)`)

// Errorf implements server.Logger.
func (l *refusalLog) Errorf(format string, v ...any) {
	if m := violation.FindStringSubmatch(format); m != nil {
		r := Refusal{Operation: "subscribe", Address: m[1], Principal: l.principal(m[2])}
		if len(v) == 0 {
			r.Subject, _ = strconv.Unquote(m[3]) // the server quoted it
		} else {
			subject, _ := v[0].([]byte)
			r.Operation, r.Subject = "publish", string(subject)
		}
		l.report(r)
	}
	l.Logger.Errorf(format, v...)
}

// principal asks the server, because the log's labels are stale after a second CONNECT.
func (l *refusalLog) principal(connection string) string {
	id, _ := strconv.ParseUint(connection, 10, 64) // the server formatted it
	l.lookup.Lock()
	defer l.lookup.Unlock()
	found, err := l.srv.Connz(&server.ConnzOptions{CID: id, Username: true})
	if err != nil || len(found.Conns) != 1 || found.Conns[0].Account == accountKV {
		return ""
	}
	return found.Conns[0].Account
}
