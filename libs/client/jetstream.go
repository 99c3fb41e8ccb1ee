package client

import "github.com/nats-io/nats.go"

// eventHeadersMax is above the number of headers that any event has.
const eventHeadersMax = 32

// fromJetStream reports whether a hub's JetStream has sent a message. Its mappings do not keep that from the subjects
// of events. A stream adds a header, and a consumer a reply subject.
func fromJetStream(m *nats.Msg) bool {
	return m.Reply != "" || m.Header[nats.JSStream] != nil || hidesHeaders(m)
}

// hidesHeaders reports whether a message was larger than what nats.go has parsed. nats.go stops at a blank line, and
// JetStream appends its headers after one that the stored message has.
func hidesHeaders(m *nats.Msg) bool {
	// Each header without a space after its colon would make room for hidden bytes.
	if len(m.Header) > eventHeadersMax {
		return true
	}
	parsed := len(m.Subject) + len("NATS/1.0\r\n\r\n") + len(m.Data)
	for name := range m.Header {
		parsed += len(name) + len(": \r\n") + len(m.Header.Get(name))
	}
	return m.Size() > parsed
}
