package natsbus

import (
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
)

// headerPaddingMax is how many extra blanks before the values of a request's headers CheckHeaders tolerates. An empty line that
// hides anything adds at least three bytes.
const headerPaddingMax = 2

var (
	errHeaderLine = api.Errorf(api.KindBadRequest, "the headers are malformed, probably because a value contains a line break: remove it, or write it as %%0A in %s", api.HeaderNote)
	errHeaderName = api.Errorf(api.KindBadRequest, "the name of a header contains a blank, probably because a value contains a line break: remove it, or write a line break as %%0A in %s", api.HeaderNote)
	errHeaderRest = api.Errorf(api.KindBadRequest, "the headers end early, probably because a value contains an empty line or begins with blanks: remove them, or write a line break as %%0A in %s", api.HeaderNote)
)

// CheckHeaders returns a bad_request error if nats.go has not decoded all headers of a request. Such a request would otherwise
// run without its condition or its other options. nats.go delivers a message without any headers if one line is malformed, and
// ignores what follows an empty line. In both cases, the message was larger on the wire than the sum of its decoded parts.
//
// A name with a blank is refused too. It is an option that would be taken for a header of other software, or a further line of a
// value that happens to contain a colon.
//
// m must be as nats.go has delivered it, with its subject unchanged.
func CheckHeaders(m *nats.Msg) error {
	received := m.Size() - len(m.Subject) - len(m.Reply) - len(m.Data)
	decoded := max(api.MessageBytes(m.Header, nil), len("NATS/1.0\r\n\r\n"))
	switch {
	case m.Header == nil && received > 0:
		return errHeaderLine
	case received > decoded+headerPaddingMax:
		return errHeaderRest
	}
	for name := range m.Header {
		if strings.ContainsAny(name, " \t") {
			return errHeaderName
		}
	}
	return nil
}
