// Package failover shortens the pause of a watch whose client moves to another node.
//
// A consumer lives in one node's memory, and its client notices the loss of the consumer only after several missed heartbeats. So
// nodes tell each other the inboxes of their ordered consumers. When a client subscribes to such an inbox at another node, that
// node can make the client replace its consumer at once. Nothing else depends on this package: if a message between the nodes is
// lost, the client falls back to noticing the missed heartbeats.
package failover

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nuid"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	// subject is where the nodes exchange inboxes, in the bus's internal account.
	subject = "natskv.inboxes"
	// A node announces all its inboxes again every refreshEvery. The other nodes forget an inbox after keptFor, by which time its
	// client has noticed the missing heartbeats.
	refreshEvery = 20 * time.Second
	keptFor      = 60 * time.Second
	// A starting node asks the other nodes for their inboxes every helloEvery until one answers, up to hellosMax times.
	helloEvery = 250 * time.Millisecond
	hellosMax  = int(keptFor / helloEvery)
	// gatherFor is how long added and removed inboxes are collected, so that they are announced in one message.
	gatherFor = 5 * time.Millisecond
	// knownMax bounds the inboxes that a node remembers, and perMessage those in a message.
	knownMax   = 262_144
	perMessage = 1024
)

// Inbox is where a consumer delivers.
type Inbox struct{ Account, Subject string }

// Watch is an ordered consumer.
type Watch struct {
	Inbox
	Bucket, Consumer string
	Node             string // the node that has or had the consumer
}

type message struct {
	From, Node string
	Hello      bool     `json:",omitempty"`
	Answered   []string `json:",omitempty"` // the nodes whose Hello the preceding messages have answered
	Add        []Watch  `json:",omitempty"`
	Remove     []Inbox  `json:",omitempty"`
}

type record struct {
	Watch
	expires time.Time
}

// Directory records the inboxes of the ordered consumers on all nodes. It may be used from any goroutine.
type Directory struct {
	conn     *nats.Conn
	node, id string
	orphaned func(Watch)
	wake     wait.Signal

	mu      sync.Mutex
	own     map[Inbox]Watch  // the consumers of this node
	known   map[Inbox]record // the consumers of other nodes, and those that this node has lost
	changed map[Inbox]bool   // inboxes added (true) or removed (false) since the last message
	asked   map[string]bool  // the nodes that have asked for this node's inboxes
	heard   bool
}

// New returns a directory that exchanges messages while Run runs. orphaned is called for each consumer that this node had before
// it restarted, because its client may already have reconnected.
func New(conn *nats.Conn, node string, orphaned func(Watch)) *Directory {
	return &Directory{
		conn: conn, node: node, id: nuid.Next(), orphaned: orphaned, wake: wait.NewSignal(),
		own: map[Inbox]Watch{}, known: map[Inbox]record{}, changed: map[Inbox]bool{}, asked: map[string]bool{},
	}
}

// Add announces a consumer of this node.
func (d *Directory) Add(w Watch) {
	d.mu.Lock()
	defer d.mu.Unlock()
	w.Node = d.node
	d.own[w.Inbox], d.changed[w.Inbox] = w, true
	d.wake.Notify()
}

// Remove stops announcing a consumer. If lost is set, the client may reconnect and must then be told to replace the consumer, so
// the nodes keep the inbox. Otherwise the client knows that the consumer has ended, and the nodes forget the inbox.
func (d *Directory) Remove(inbox Inbox, lost bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if w, ok := d.own[inbox]; ok && lost {
		d.remember(w)
	} else if ok {
		d.changed[inbox] = false
		d.wake.Notify()
	}
	delete(d.own, inbox)
}

// Take returns and forgets the consumer that an inbox had on another node, or earlier on this node.
func (d *Directory) Take(inbox Inbox) (Watch, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	r, ok := d.known[inbox]
	delete(d.known, inbox)
	return r.Watch, ok
}

// Known returns how many consumers Take could return.
func (d *Directory) Known() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.known)
}

func (d *Directory) remember(w Watch) {
	if _, ok := d.known[w.Inbox]; ok || len(d.known) < knownMax {
		d.known[w.Inbox] = record{w, time.Now().Add(keptFor)}
	}
}

// Run exchanges inboxes with the other nodes until ctx ends.
func (d *Directory) Run(ctx context.Context) error {
	sub, err := d.conn.Subscribe(subject, d.receive)
	if err != nil {
		return err
	}
	defer func() { _ = sub.Unsubscribe() }() // fails only if the connection is closed
	refresh := time.NewTicker(refreshEvery)
	defer refresh.Stop()
	var gathered <-chan time.Time
	for hello, hellos := time.After(0), 0; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-hello:
			hellos++
			if hellos <= hellosMax && !d.answered() {
				d.publish(message{Hello: true})
				hello = time.After(helloEvery)
			}
		case <-d.wake:
			if gathered == nil {
				gathered = time.After(gatherFor)
			}
		case <-gathered:
			gathered = nil
			d.announce(false)
		case <-refresh.C:
			d.announce(true)
		}
	}
}

func (d *Directory) answered() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.heard
}

// announce sends the changed inboxes to the other nodes. It sends all of this node's inboxes if refresh is true, or if a node has
// asked for them.
func (d *Directory) announce(refresh bool) {
	var add []Watch
	var remove []Inbox
	now := time.Now()
	d.mu.Lock()
	answered := slices.Collect(maps.Keys(d.asked))
	asked := len(answered) > 0
	for inbox, added := range d.changed {
		if w, ok := d.own[inbox]; !added {
			remove = append(remove, inbox)
		} else if ok && !refresh && !asked {
			add = append(add, w)
		}
	}
	if refresh || asked {
		add = slices.Collect(maps.Values(d.own))
		for inbox, r := range d.known {
			if now.After(r.expires) {
				delete(d.known, inbox)
			} else if d.asked[r.Node] {
				add = append(add, r.Watch)
			}
		}
	}
	clear(d.changed)
	clear(d.asked)
	d.mu.Unlock()
	for some := range slices.Chunk(add, perMessage) {
		d.publish(message{Add: some})
	}
	for some := range slices.Chunk(remove, perMessage) {
		d.publish(message{Remove: some})
	}
	if asked {
		d.publish(message{Answered: answered})
	}
}

func (d *Directory) publish(m message) {
	m.From, m.Node = d.id, d.node
	if body, err := json.Marshal(m); err == nil {
		_ = d.conn.Publish(subject, body) // the next refresh makes up for it
	}
}

func (d *Directory) receive(msg *nats.Msg) {
	var m message
	if json.Unmarshal(msg.Data, &m) != nil || m.From == d.id {
		return
	}
	d.mu.Lock()
	d.heard = d.heard || slices.Contains(m.Answered, d.node)
	if m.Hello {
		d.asked[m.Node] = true
		d.wake.Notify()
	}
	for _, w := range m.Add {
		d.remember(w)
	}
	for _, inbox := range m.Remove {
		delete(d.known, inbox)
	}
	d.mu.Unlock()
	for _, w := range m.Add {
		if w.Node == d.node {
			d.orphaned(w)
		}
	}
}
