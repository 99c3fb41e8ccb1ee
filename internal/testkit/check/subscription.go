package check

import (
	"fmt"
	"hash/crc32"
	"strings"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/api/subject"
)

// Subscription is what a plain NATS subscriber has received on one connection.
type Subscription struct {
	Name    string
	Subject string // a literal, or a prefix and ">"
	// After is a revision such that all later ones were committed after the subscription took effect.
	After int64
	// Through is the position that the subscriber had time to reach. It is zero if the connection closed first.
	Through api.Position
	// Leaf says that the subscriber is behind a leaf link. It may then miss the deletes before the revision Compacted.
	Leaf      bool
	Compacted int64
	Messages  []Message
}

// Message is one message of a Subscription.
type Message struct {
	Subject  string
	Key      string // the header, for a key that does not fit on the subject
	Position api.Position
	Event    string // the header; empty in the notice of an oversized event
	Checksum uint32 // of the body
}

// Add records a message. It fails for one that has no position.
func (s *Subscription) Add(subj string, header map[string][]string, body []byte) error {
	get := func(name string) string { return strings.Join(header[name], ",") }
	at, err := api.ParsePosition(get(api.HeaderRevision) + "." + get(api.HeaderSub))
	if err != nil {
		return fmt.Errorf("subscriber %s: a message on %s has no position: %w", s.Name, subj, err)
	}
	s.Messages = append(s.Messages, Message{subj, get(api.HeaderKey), at, get(api.HeaderEvent), crc32.ChecksumIEEE(body)})
	return nil
}

func (s *Subscription) matches(subj string) bool {
	prefix, wildcard := strings.CutSuffix(s.Subject, ">")
	return subj == s.Subject || wildcard && strings.HasPrefix(subj, prefix)
}

// Subscriptions compares what plain subscribers have received with events, which are all that were committed after the revision start.
//
// A subscriber is owed the events after its revision After. It may get earlier ones, and is then owed the later events of those
// keys too. At a node, it must get them once and in order. Behind a leaf link, its last event of each key must be the newest.
func Subscriptions(start int64, events []*kvpb.Event, subscriptions []Subscription) error {
	p := published{events: events, start: start}
	for _, e := range events {
		p.messages = append(p.messages, messageOf(e))
	}
	for i := range subscriptions {
		s := &subscriptions[i]
		if err := p.subscription(s); err != nil {
			return fmt.Errorf("subscriber %s of %.80s: %w", s.Name, s.Subject, err)
		}
	}
	return nil
}

// published has the message of each committed event.
type published struct {
	truth
	start    int64
	messages []Message
}

func messageOf(e *kvpb.Event) Message {
	tokens, full := subject.Event(e.Kv.Key)
	m := Message{Subject: api.SubjectWatch + tokens, Position: positionOf(e), Event: api.EventDelete}
	if !full {
		m.Key = subject.EscapeHeader(e.Kv.Key)
	}
	if e.Type == kvpb.Event_PUT {
		m.Event, m.Checksum = api.EventPut, crc32.ChecksumIEEE(e.Kv.Value)
	}
	return m
}

func (p *published) subscription(s *Subscription) error {
	var got []int // indexes of events
	for _, m := range s.Messages {
		if m.Position.Revision <= p.start {
			continue
		}
		i, ok := p.index(m, s.Leaf)
		if !ok {
			return fmt.Errorf("got an event that was never committed: %+v", m)
		}
		got = append(got, i)
	}
	if s.Leaf {
		return p.endsOnNewest(s, got)
	}
	if err := inOrder(s.Messages); err != nil {
		return err
	}
	return p.complete(s, got)
}

// index finds the event of a message. One that is resent to a leaf link after a compaction has only its revision.
func (p *published) index(m Message, leaf bool) (int, bool) {
	from := m.Position
	if leaf {
		from = api.End(from.Revision)
	}
	for i := p.after(from) - 1; i >= 0 && !m.Position.After(p.messages[i].Position); i-- {
		want := p.messages[i]
		if m.Subject == want.Subject && m.Key == want.Key && (m.Event == "" || m.Event == want.Event && m.Checksum == want.Checksum) {
			return i, true
		}
	}
	return 0, false
}

func inOrder(messages []Message) error {
	seen := map[api.Position]bool{}
	for i, m := range messages {
		if seen[m.Position] {
			return fmt.Errorf("the event at %v is repeated", m.Position)
		}
		if i > 0 && messages[i-1].Position.After(m.Position) {
			return fmt.Errorf("the event at %v is out of order, after %v", m.Position, messages[i-1].Position)
		}
		seen[m.Position] = true
	}
	return nil
}

func (p *published) complete(s *Subscription, got []int) error {
	keys := map[string]bool{}
	for i, m := range p.messages {
		switch key := p.events[i].Kv.Key; {
		case len(got) > 0 && got[0] == i:
			keys[string(key)], got = true, got[1:]
		case len(got) == 0 && m.Position.After(s.Through):
			return nil
		case s.matches(m.Subject) && (m.Position.Revision > s.After || keys[string(key)]):
			return fmt.Errorf("missed the event at %v of %.80q; it subscribed by revision %d, and got %d later events", m.Position, key, s.After, len(got))
		}
	}
	return nil
}

func (p *published) endsOnNewest(s *Subscription, got []int) error {
	last, checked := map[string]int{}, map[string]bool{}
	for _, i := range got {
		last[string(p.events[i].Kv.Key)] = i
	}
	for i := p.after(s.Through) - 1; i >= 0; i-- {
		m, key := p.messages[i], string(p.events[i].Kv.Key)
		switch have, ok := last[key]; {
		case checked[key], !s.matches(m.Subject), m.Event == api.EventDelete && m.Position.Revision < s.Compacted:
		case ok && have < i:
			return fmt.Errorf("ends on an old value of %.80q, from %v instead of %v", key, p.messages[have].Position, m.Position)
		case !ok && m.Position.Revision > s.After:
			return fmt.Errorf("missed the newest event of %.80q, at %v; it subscribed by revision %d", key, m.Position, s.After)
		}
		checked[key] = true
	}
	return nil
}
