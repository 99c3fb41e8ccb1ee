package connections

import (
	"cmp"
	"math"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/natsbus/internal/accounts"
	"github.com/kvorum/kvorum/internal/natsbus/internal/localroute"
	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// Table gives access to the connections of one server. Its methods may be called from any goroutine.
type Table struct {
	Owners     Owners
	Publishers *Publishers
	// BacklogMax bounds the total size of the messages that subscribers of events have not read yet: see SendEvent.
	BacklogMax int64
	// LargeReply is notified of a large reply. It makes WatchBacklog measure the subscribers' unread messages more often.
	LargeReply wait.Signal

	srv          *server.Server
	plainBacklog func() int64
	gateways     gatewaySet // all connected etcd gateways, without their addresses
	openGateways gatewaySet
	silence      sync.Map     // the running searches for dead connections (see CheckSilence), by principal
	unmeasured   atomic.Int64 // the bytes of events sent to all subscribers since their backlog was last measured
	// late is how much events had been delayed in total at the time waitEnded, when SendEvent last finished waiting for slow
	// subscribers. Only SendEvent uses these two fields.
	late      time.Duration
	waitEnded time.Time
}

// NewTable returns the table of a server. plainBacklog returns the bytes of the waiting writes that have no reply subject.
func NewTable(srv *server.Server, plainBacklog func() int64) *Table {
	return &Table{
		Publishers: newPublishers(localroute.QueueBytes(), plainBacklog),
		BacklogMax: debug.SetMemoryLimit(-1) / 3, LargeReply: wait.NewSignal(),
		srv: srv, plainBacklog: plainBacklog,
		gateways:     gatewaySet{addresses: map[uint64]string{}},
		openGateways: gatewaySet{addresses: map[uint64]string{}},
	}
}

// Connection is a network connection of a client or a leaf node.
type Connection struct {
	ID   uint64
	Host string // the remote IP address
	Name string // chosen by the client; the server name of a leaf node
	// Backlogged means that the server has paused reading from the connection, while the node has a queue of writes without a
	// reply subject. If the connection's socket holds more such writes, closing the connection would silently lose them.
	Backlogged bool
}

// List lists the clients and leaf nodes of this server, except for in-process clients.
func (t *Table) List() (all []Connection) {
	backlogged := t.plainBacklog() > 0
	// Connz and Leafz fail only for invalid options.
	if clients, err := t.srv.Connz(&server.ConnzOptions{Limit: math.MaxInt}); err == nil {
		for _, c := range clients.Conns {
			if c.IP != "" && c.Kind == "Client" { // Connz lists the leaf nodes too
				all = append(all, Connection{c.Cid, c.IP, c.Name, t.Publishers.Paused(c.Cid) || (backlogged && t.Owners.Paused(c.Cid))})
			}
		}
	}
	if links, err := t.srv.Leafz(nil); err == nil {
		for _, l := range links.Leafs {
			all = append(all, Connection{l.ID, l.IP, l.Name, t.Publishers.Paused(l.ID)})
		}
	}
	return all
}

// Disconnect closes a connection, if it still exists, without an error message: the client
// reconnects as after a network failure.
func (t *Table) Disconnect(id uint64) {
	if t.Publishers.Paused(id) {
		t.srv.Warnf("closing a paused publisher: the writes in its socket are lost")
	}
	_ = t.srv.DisconnectClientByID(id)
}

// DisconnectSubscribers closes the connections that subscribe to the subjects of watches (accounts.Events), and returns their
// number.
func (t *Table) DisconnectSubscribers() (closed int) {
	all := t.Subscribers()
	for _, conn := range all {
		t.Disconnect(conn.GetID())
	}
	return len(all)
}

// Subscribers returns the clients and leaf nodes that subscribe to the subjects of watches (accounts.Events).
func (t *Table) Subscribers() (all []server.ClientAuthentication) {
	for _, c := range t.List() {
		conn := cmp.Or(t.srv.GetClient(c.ID), t.srv.GetLeafNode(c.ID))
		if conn == nil {
			continue
		}
		for subject := range natsx.Subjects(conn) {
			if accounts.GetsEvents(string(subject)) {
				all = append(all, conn)
				break
			}
		}
	}
	return all
}

// closersMax is how many goroutines end connections at once.
const closersMax = 16

// DenyAll refuses all further messages and subscriptions of a client.
func DenyAll(c server.ClientAuthentication) {
	nothing := &server.SubjectPermission{Deny: []string{">"}}
	c.RegisterUser(&server.User{Permissions: &server.Permissions{Publish: nothing, Subscribe: nothing}})
}

// DisconnectAll closes connections, and returns when they are closed. The server goes on parsing what a closed client has sent,
// which would then get a newer stamp than its login. So those messages are refused.
func (t *Table) DisconnectAll(ids []uint64) {
	next := make(chan uint64)
	var wg sync.WaitGroup
	for range min(closersMax, len(ids)) {
		wg.Go(func() {
			for id := range next {
				client := t.srv.GetClient(id)
				_ = t.srv.DisconnectClientByID(id) // fails if the connection is already closed
				if client != nil {
					DenyAll(client)
				}
			}
		})
	}
	for _, id := range ids {
		next <- id
	}
	close(next)
	wg.Wait()
}
