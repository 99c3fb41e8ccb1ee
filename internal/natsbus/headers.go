package natsbus

import (
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
)

var (
	errHeaderLine = api.Errorf(api.KindBadRequest, "the headers are malformed, probably because a value contains a line break: remove it, or write it as %%0A in %s", api.HeaderNote)
	errHeaderName = api.Errorf(api.KindBadRequest, "the name of a header contains a blank, probably because a value contains a line break: remove it, or write a line break as %%0A in %s", api.HeaderNote)
)

// CheckHeaders returns a bad_request error if nats.go has not decoded all headers of a request. Such a request would otherwise
// run without its condition or its other options. If a header block is malformed, a connection of ClientBus delivers the message
// without any headers (see embedded/headers.go). The message was then larger on the wire than the sum of its decoded parts.
//
// A name with a blank is refused too. It is an option that would be taken for a header of other software, or a further line of a
// value that happens to contain a colon.
//
// m must be as nats.go has delivered it, with its subject unchanged.
func CheckHeaders(m *nats.Msg) error {
	if m.Header == nil && m.Size() > len(m.Subject)+len(m.Reply)+len(m.Data) {
		return errHeaderLine
	}
	for name := range m.Header {
		if strings.ContainsAny(name, " \t") {
			return errHeaderName
		}
	}
	return nil
}
