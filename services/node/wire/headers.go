package wire

import (
	"net/textproto"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
)

// headers are the headers of a request that are relevant to its operation.
type headers []header

type header struct{ name, value string }

func (h headers) get(name string) (value string, present bool) {
	for _, x := range h {
		if x.name == name {
			return x.value, true
		}
	}
	return "", false
}

// parseHeaders returns the relevant headers of a request. It refuses any Kv- header that is not in known, and JetStream's
// options, so that no option is silently ignored.
func parseHeaders(h nats.Header, known ...string) (headers, error) {
	if len(h) == 0 {
		return nil, nil
	}
	out := make(headers, 0, len(h))
	for name, values := range h {
		canonical := textproto.CanonicalMIMEHeaderKey(name)
		ours := strings.HasPrefix(canonical, "Kv-")
		if instead := jetStreamHeaders[canonical]; instead != "" {
			return nil, api.Errorf(api.KindBadRequest, "JetStream's header %s is not supported: %s", name, instead)
		}
		if (!ours && canonical != api.HeaderMsgID && canonical != api.HeaderContentType) || canonical == api.HeaderToken {
			continue // a header of other software, such as tracing, or a gateway's token
		}
		if ours && !slices.Contains(known, canonical) {
			return nil, errHeader(canonical, known)
		}
		if _, twice := out.get(canonical); twice || len(values) != 1 {
			return nil, api.Errorf(api.KindBadRequest, "the header %s is given more than once", canonical)
		}
		out = append(out, header{canonical, strings.TrimSpace(values[0])})
	}
	return out, nil
}

func errHeader(name string, known []string) error {
	advice := "it takes " + strings.Join(known, ", ")
	if name == "Kv-Operation" { // a header of JetStream's KeyValue API
		advice = "to delete a key, use " + api.SubjectDelete + "KEY"
	} else if len(known) == 0 {
		advice = "its options go in the body"
	} else if field := txnFields[name]; field != "" {
		advice += "; " + api.SubjectTxn + " has " + field
	}
	return api.Errorf(api.KindBadRequest, "the header %s is not supported by this operation: %s", name, advice)
}

// txnFields names the field of a transaction that replaces each header of a put.
var txnFields = map[string]string{
	api.HeaderIfRevision: `"if"`, api.HeaderTTL: `"ttl" in each put`, api.HeaderLease: `"lease" in each put`,
	api.HeaderAdd: `"add" in each put`, api.HeaderBound: `"bound" in each put`,
}

// jetStreamHeaders lists the JetStream headers that change what a write does, each with advice on what to use instead.
var jetStreamHeaders = map[string]string{
	"Nats-Expected-Last-Subject-Sequence":         "use " + api.HeaderIfRevision,
	"Nats-Expected-Last-Subject-Sequence-Subject": "compare the other key in " + api.SubjectTxn,
	"Nats-Expected-Last-Sequence":                 "use " + api.HeaderIfRevision + ", which compares the key's revision",
	"Nats-Expected-Last-Msg-Id":                   "use " + api.HeaderIfRevision,
	"Nats-Expected-Stream":                        "remove it, since the subject alone names the key",
	"Nats-Ttl":                                    "use " + api.HeaderTTL,
	"Nats-Rollup":                                 "use " + api.SubjectRetentionPurge,
	"Nats-Incr":                                   "use " + api.HeaderAdd,
	"Nats-Batch-Id":                               "use " + api.SubjectTxn,
	"Nats-Schedule":                               "send the write when it is due",
}

// flag parses a header whose value must be true or false. It returns false if the header is absent.
func (h headers) flag(name string) (bool, error) {
	switch v, ok := h.get(name); {
	case !ok || v == "false":
		return false, nil
	case v == "true":
		return true, nil
	default:
		return false, api.Errorf(api.KindBadRequest, "%s: %q is neither true nor false", name, v)
	}
}

// revision parses a header as a non-negative revision. present reports whether the request has the header.
func (h headers) revision(name string) (rev int64, present bool, err error) {
	v, ok := h.get(name)
	if !ok {
		return 0, false, nil
	}
	n, err := strconv.ParseInt(v, 10, 64)
	if err != nil || n < 0 {
		return 0, false, api.Errorf(api.KindBadRequest, "%s: %q is not a revision, a whole number from 0", name, v)
	}
	return n, true, nil
}

// integer parses a header as a signed decimal number. It returns nil if the header is absent.
func (h headers) integer(name string) (*int64, error) {
	v, ok := h.get(name)
	if !ok {
		return nil, nil
	}
	n, err := strconv.ParseInt(v, 10, 64)
	if err != nil {
		return nil, api.Errorf(api.KindBadRequest, "%s: %q is not a decimal integer of 64 bits, such as 5 or -1", name, v)
	}
	return &n, nil
}

// lease parses the header with a lease id of 16 hex digits. It returns 0 if the header is absent.
func (h headers) lease() (int64, error) {
	v, ok := h.get(api.HeaderLease)
	if !ok {
		return 0, nil
	}
	n, err := strconv.ParseUint(v, 16, 64)
	if err != nil || len(v) != 16 || n == 0 {
		return 0, api.Errorf(api.KindBadRequest, "%s: %q is not a lease id, 16 hex digits", api.HeaderLease, v)
	}
	return int64(n), nil
}

// ttl parses the header with a time to live, and returns milliseconds, or 0 if the header is absent. An explicit zero is refused
// here, because it would mean no time to live. The minimum and maximum are checked later, when the command is validated.
func (h headers) ttl() (millis int64, err error) {
	v, ok := h.get(api.HeaderTTL)
	if !ok {
		return 0, nil
	}
	d, err := time.ParseDuration(v)
	if err != nil || d <= 0 || d%time.Millisecond != 0 {
		return 0, api.Errorf(api.KindBadRequest, "%s: %q is not a duration with its unit (ms, s, m or h), such as 1500ms or 2m, "+
			"of at least %d whole milliseconds; a key without this header does not expire", api.HeaderTTL, v, api.MinTTLMillis)
	}
	return d.Milliseconds(), nil
}

// serializable reports whether a read's consistency header asks for a serializable read instead of a linearizable one.
func (h headers) serializable() (bool, error) {
	switch v, ok := h.get(api.HeaderConsistency); {
	case !ok || v == api.ConsistencyLinearizable:
		return false, nil
	case v == api.ConsistencySerializable:
		return true, nil
	default:
		return false, api.Errorf(api.KindBadRequest, "%s: %q is neither %s nor %s", api.HeaderConsistency, v, api.ConsistencyLinearizable, api.ConsistencySerializable)
	}
}

// form returns the encoding of the body, according to its Content-Type.
func (h headers) form() (form, error) {
	switch v, ok := h.get(api.HeaderContentType); {
	case !ok || v == api.ContentJSON:
		return formJSON, nil
	case v == api.ContentProtobuf:
		return formProtobuf, nil
	default:
		return 0, api.Errorf(api.KindBadRequest, "%s: %q is neither %s nor %s", api.HeaderContentType, v, api.ContentJSON, api.ContentProtobuf)
	}
}

// msgID returns the message id, which makes a write take effect only once, or "" if the request has none.
func (h headers) msgID() (string, error) {
	id, ok := h.get(api.HeaderMsgID)
	if ok && (id == "" || len(id) > api.MaxMsgIDBytes) {
		return "", api.Errorf(api.KindBadRequest, "%s is empty or longer than %d bytes", api.HeaderMsgID, api.MaxMsgIDBytes)
	}
	return id, nil
}
