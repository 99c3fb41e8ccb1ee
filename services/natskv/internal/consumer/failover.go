package consumer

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

// This file shortens the pause of a watch whose client moves to another node.
//
// A consumer lives in one node's memory, and its client notices the loss of the consumer only after several missed heartbeats. So
// nodes tell each other the inboxes of their ordered consumers. When a client subscribes to such an inbox at another node, that
// node can make the client replace its consumer at once. Nothing else depends on this: if a message between the nodes is
// lost, the client falls back to noticing the missed heartbeats.

const (
	// directorySubject is where the nodes exchange inboxes, in the bus's internal account.
	directorySubject = "natskv.inboxes"
	// A node announces all its inboxes again every directoryRefreshEvery. The other nodes forget an inbox after directoryKeptFor, by
	// which time its client has noticed the missing heartbeats.
	directoryRefreshEvery = 20 * time.Second
	directoryKeptFor      = 60 * time.Second
	// A starting node asks the other nodes for their inboxes every helloEvery until one answers, up to hellosMax times.
	helloEvery = 250 * time.Millisecond
	hellosMax  = int(directoryKeptFor / helloEvery)
	// directoryGatherFor is how long added and removed inboxes are collected, so that they are announced in one message.
	directoryGatherFor = 5 * time.Millisecond
	// knownInboxesMax bounds the inboxes that a node remembers, and inboxesPerMessage those in a message.
	knownInboxesMax   = 262_144
	inboxesPerMessage = 1024
)

// announcedInbox is where a consumer delivers.
type announcedInbox struct{ Account, Subject string }

// announcedWatch is an ordered consumer.
type announcedWatch struct {
	announcedInbox
	Bucket, Consumer string
	Node             string // the node that has or had the consumer
}

type directoryMessage struct {
	From, Node string
	Hello      bool             `json:",omitempty"`
	Answered   []string         `json:",omitempty"` // the nodes whose Hello the preceding messages have answered
	Add        []announcedWatch `json:",omitempty"`
	Remove     []announcedInbox `json:",omitempty"`
}

type directoryRecord struct {
	announcedWatch
	expires time.Time
}

// inboxDirectory records the inboxes of the ordered consumers on all nodes. It may be used from any goroutine.
type inboxDirectory struct {
	conn     *nats.Conn
	node, id string
	orphaned func(announcedWatch)
	wake     wait.Signal

	mu      sync.Mutex
	own     map[announcedInbox]announcedWatch  // the consumers of this node
	known   map[announcedInbox]directoryRecord // the consumers of other nodes, and those that this node has lost
	changed map[announcedInbox]bool            // inboxes added (true) or removed (false) since the last message
	asked   map[string]bool                    // the nodes that have asked for this node's inboxes
	heard   bool
}

// newInboxDirectory returns a directory that exchanges messages while Run runs. orphaned is called for each consumer that this node
// had before it restarted, because its client may already have reconnected.
func newInboxDirectory(conn *nats.Conn, node string, orphaned func(announcedWatch)) *inboxDirectory {
	return &inboxDirectory{
		conn: conn, node: node, id: nuid.Next(), orphaned: orphaned, wake: wait.NewSignal(),
		own: map[announcedInbox]announcedWatch{}, known: map[announcedInbox]directoryRecord{}, changed: map[announcedInbox]bool{}, asked: map[string]bool{},
	}
}

// Add announces a consumer of this node.
func (d *inboxDirectory) Add(w announcedWatch) {
	d.mu.Lock()
	defer d.mu.Unlock()
	w.Node = d.node
	d.own[w.announcedInbox], d.changed[w.announcedInbox] = w, true
	d.wake.Notify()
}

// Remove stops announcing a consumer. If lost is set, the client may reconnect and must then be told to replace the consumer, so
// the nodes keep the inbox. Otherwise the client knows that the consumer has ended, and the nodes forget the inbox.
func (d *inboxDirectory) Remove(inbox announcedInbox, lost bool) {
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
func (d *inboxDirectory) Take(inbox announcedInbox) (announcedWatch, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	r, ok := d.known[inbox]
	delete(d.known, inbox)
	return r.announcedWatch, ok
}

// Known returns how many consumers Take could return.
func (d *inboxDirectory) Known() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.known)
}

func (d *inboxDirectory) remember(w announcedWatch) {
	if _, ok := d.known[w.announcedInbox]; ok || len(d.known) < knownInboxesMax {
		d.known[w.announcedInbox] = directoryRecord{w, time.Now().Add(directoryKeptFor)}
	}
}

// Run exchanges inboxes with the other nodes until ctx ends.
func (d *inboxDirectory) Run(ctx context.Context) error {
	sub, err := d.conn.Subscribe(directorySubject, d.receive)
	if err != nil {
		return err
	}
	defer func() { _ = sub.Unsubscribe() }() // fails only if the connection is closed
	refresh := time.NewTicker(directoryRefreshEvery)
	defer refresh.Stop()
	var gathered <-chan time.Time
	for hello, hellos := time.After(0), 0; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-hello:
			hellos++
			if hellos <= hellosMax && !d.answered() {
				d.publish(directoryMessage{Hello: true})
				hello = time.After(helloEvery)
			}
		case <-d.wake:
			if gathered == nil {
				gathered = time.After(directoryGatherFor)
			}
		case <-gathered:
			gathered = nil
			d.announce(false)
		case <-refresh.C:
			d.announce(true)
		}
	}
}

func (d *inboxDirectory) answered() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.heard
}

// announce sends the changed inboxes to the other nodes. It sends all of this node's inboxes if refresh is true, or if a node has
// asked for them.
func (d *inboxDirectory) announce(refresh bool) {
	var add []announcedWatch
	var remove []announcedInbox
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
				add = append(add, r.announcedWatch)
			}
		}
	}
	clear(d.changed)
	clear(d.asked)
	d.mu.Unlock()
	for some := range slices.Chunk(add, inboxesPerMessage) {
		d.publish(directoryMessage{Add: some})
	}
	for some := range slices.Chunk(remove, inboxesPerMessage) {
		d.publish(directoryMessage{Remove: some})
	}
	if asked {
		d.publish(directoryMessage{Answered: answered})
	}
}

func (d *inboxDirectory) publish(m directoryMessage) {
	m.From, m.Node = d.id, d.node
	if body, err := json.Marshal(m); err == nil {
		_ = d.conn.Publish(directorySubject, body) // the next refresh makes up for it
	}
}

func (d *inboxDirectory) receive(msg *nats.Msg) {
	var m directoryMessage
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
