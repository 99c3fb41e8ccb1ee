package client

import "github.com/nats-io/nats.go"

// eventHeadersMax is above the number of headers that any event has.
const eventHeadersMax = 32

// fromJetStream reports whether a message was sent by JetStream on a NATS hub (the user's own NATS servers, which have a leaf
// link to the nodes), and so is not a genuine event. The hub's subject mappings do not keep JetStream from publishing on the
// subjects of events. A message from a stream has a Nats-Stream header, and a message from a consumer has a reply subject.
func fromJetStream(m *nats.Msg) bool {
	return m.Reply != "" || m.Header[nats.JSStream] != nil || hidesHeaders(m)
}

// hidesHeaders reports whether a message may have headers that nats.go has not parsed. nats.go stops parsing headers at a blank
// line. If a stored message has a blank line among its headers, the headers that JetStream appends come after that line, and are
// not parsed. The message is then larger than the sum of its parsed parts.
func hidesHeaders(m *nats.Msg) bool {
	// A header without a space after its colon is one byte shorter than the sum below assumes. Many such headers could make up
	// for the bytes of unparsed headers, so reject a message with too many.
	if len(m.Header) > eventHeadersMax {
		return true
	}
	parsed := len(m.Subject) + len("NATS/1.0\r\n\r\n") + len(m.Data)
	for name := range m.Header {
		parsed += len(name) + len(": \r\n") + len(m.Header.Get(name))
	}
	return m.Size() > parsed
}
