package client

import "github.com/nats-io/nats.go"

// eventHeadersMax is above the number of headers that any event has.
const eventHeadersMax = 32

// fromJetStream reports whether a message was sent by the JetStream of a NATS hub, and so is not a genuine event. The hub's
// subject mappings do not keep JetStream from publishing on the subjects of events. Such a message has a Nats-Stream header if a
// stream sent it, and a reply subject if a consumer did.
func fromJetStream(m *nats.Msg) bool {
	return m.Reply != "" || m.Header[nats.JSStream] != nil || hidesHeaders(m)
}

// hidesHeaders reports whether a message may have headers that nats.go has not parsed. nats.go stops parsing at a blank line. If
// a stored message contains a blank line in its headers, JetStream appends its own headers after it, where they are invisible.
// The message is then larger than its parsed parts.
func hidesHeaders(m *nats.Msg) bool {
	// A header without a space after its colon is one byte shorter than the sum below assumes, so many such headers could offset
	// the hidden bytes.
	if len(m.Header) > eventHeadersMax {
		return true
	}
	parsed := len(m.Subject) + len("NATS/1.0\r\n\r\n") + len(m.Data)
	for name := range m.Header {
		parsed += len(name) + len(": \r\n") + len(m.Header.Get(name))
	}
	return m.Size() > parsed
}
