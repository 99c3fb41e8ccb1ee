package history

import (
	"net/textproto"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/advice"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvjson"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/elements"
	"github.com/kvorum/kvorum/libs/shared/fair"
)

// request is a kv.history or kv.sync request whose headers have been validated.
type request struct {
	body   []byte
	sender fair.Sender
	// principal and token identify the sender: see permits.
	principal, token string
	permitted        bool   // the sender's permission to read the range has been verified
	operation        string // the subject without the tokens of the key prefix
	tokens           string // the key prefix in the subject, or ""
	protobuf         bool   // the request and its answer are in protobuf instead of JSON
	// bytes is how large the answer may become.
	bytes int
}

// parseRequest validates the headers of a request. It refuses unknown Kv- headers instead of ignoring them, but allows headers of
// other software, such as tracing.
func parseRequest(op operation, m *nats.Msg) (*request, error) {
	principal, subject := natsbus.Sender(m.Subject)
	req := &request{body: m.Data, principal: principal, operation: op.prefix, tokens: strings.TrimPrefix(strings.TrimPrefix(subject, op.prefix), ".")}
	for name, values := range m.Header {
		canonical := textproto.CanonicalMIMEHeaderKey(name)
		if canonical == api.HeaderToken && len(values) == 1 {
			req.token = values[0]
			continue
		}
		if strings.HasPrefix(canonical, "Kv-") {
			return nil, api.Errorf(api.KindBadRequest, "the header %s is not supported by this operation: its options go in the body", canonical)
		}
		if canonical != api.HeaderContentType {
			continue
		}
		if len(values) != 1 || !slices.Contains([]string{api.ContentJSON, api.ContentProtobuf}, values[0]) {
			return nil, api.Errorf(api.KindBadRequest, "%s: %q is neither %s nor %s", canonical, values, api.ContentJSON, api.ContentProtobuf)
		}
		req.protobuf = values[0] == api.ContentProtobuf
	}
	return req, nil
}

// ranged is a message that names a range.
type ranged interface {
	proto.Message
	GetKey() []byte
	GetRangeEnd() []byte
}

// decode decodes the body into m, and returns the key range that the body or the subject specifies.
func (req *request) decode(m ranged) (fanout.Range, error) {
	var r fanout.Range
	if req.protobuf {
		if err := elements.Check(req.body, m); err != nil {
			return r, err
		}
		if err := proto.Unmarshal(req.body, m); err != nil {
			return r, api.Errorf(api.KindBadRequest, "the body is not a valid %s: %v", m.ProtoReflect().Descriptor().Name(), err)
		}
		if hasUnknown(m) {
			return r, api.Errorf(api.KindBadRequest, "the body has fields that this version of %s does not know", m.ProtoReflect().Descriptor().Name())
		}
	} else if err := kvjson.Unmarshal(req.body, m); err != nil {
		return r, err
	}
	r = fanout.Range{Key: m.GetKey(), End: m.GetRangeEnd()}
	if len(r.Key) > api.MaxKeyBytes || len(r.End) > api.MaxKeyBytes {
		return r, api.Errorf(api.KindBadKey, "a key of the range has more than %d bytes", api.MaxKeyBytes)
	}
	if req.tokens == "" {
		return r, nil
	}
	if len(r.Key)+len(r.End) > 0 {
		return r, api.Errorf(api.KindBadRequest, "the subject has the prefix %s and the body has a key or range: set only one", req.tokens)
	}
	var err error
	r.Key, r.End, err = advice.Prefix(req.operation, req.tokens)
	return r, err
}

// hasUnknown reports whether a request, or the position in it, has unknown protobuf fields. The ranges of a kv.sync request are
// checked by checkRanges instead.
func hasUnknown(m proto.Message) bool {
	if len(m.ProtoReflect().GetUnknown()) > 0 {
		return true
	}
	h, ok := m.(*kvpb.HistoryRequest)
	return ok && h.Since != nil && len(h.Since.ProtoReflect().GetUnknown()) > 0
}
