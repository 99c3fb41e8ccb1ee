package jsapi

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/natskv/keymap"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Write is a message on $KV.BUCKET.KEY.
type Write struct {
	Bucket      string
	Request     kvpb.BucketWriteRequest
	MsgID, Note string
	// Rollup says that a purge removes the earlier entries of all keys that its subject matches.
	Rollup bool
}

// Parse parses a message. w.Request keeps a reference to data.
func (w *Write) Parse(subject string, header, data []byte) error {
	bucket, key, ok := keymap.Split(subject)
	if ok {
		w.Bucket = bucket
		w.Request.Key, ok = keymap.Key(bucket, key)
	}
	if !ok {
		return InvalidKey(subject)
	}
	w.Request.HeaderBytes = int64(len(header))
	if err := w.headers(header); err != nil {
		return err
	}
	if w.Rollup && w.Request.Operation != kvpb.BucketWriteRequest_PURGE {
		return BadRequest.Unsupported("Nats-Rollup without KV-Operation: PURGE")
	}
	if w.Request.Operation == kvpb.BucketWriteRequest_PUT {
		w.Request.Value = data
	}
	return nil
}

// InvalidKey is the error for a subject that names no key.
func InvalidKey(subject string) *Error {
	return BadRequest.Errorf("invalid key: want $KV.BUCKET.KEY, where no token of the key is empty, but got %q", subject)
}

// unsupportedHeaders are the prefixes of headers that change the meaning of a write in JetStream. Other
// headers are ignored, such as those that a message has kept from a get or from another stream.
var unsupportedHeaders = []string{"Nats-Expected-", "Nats-Rollup", "Nats-Batch-", "Nats-Schedule", "Nats-Marker-Reason"}

var errLineBreak = BadRequest.Errorf("the headers are malformed, probably because a value contains a line break: remove it, or write it as %%0A in %s", api.HeaderNote)

// headers parses a block of headers. Each line between the first and the final empty one must have a name and a value.
func (w *Write) headers(block []byte) error {
	_, lines, _ := bytes.Cut(block, []byte("\n"))
	for line := range bytes.Lines(bytes.TrimRight(lines, "\r\n")) {
		name, value, ok := strings.Cut(string(line), ":")
		if !ok {
			return errLineBreak
		}
		if err := w.header(name, strings.TrimSpace(value)); err != nil {
			return err
		}
	}
	return nil
}

func (w *Write) header(name, value string) (err error) {
	is := func(want string) bool { return strings.EqualFold(name, want) }
	switch {
	case is("Nats-Expected-Last-Subject-Sequence"):
		revision, err := strconv.ParseInt(value, 10, 64)
		if err != nil || revision < 0 {
			return BadRequest.Errorf("%s: %q is not a revision", name, value)
		}
		w.Request.ExpectedRevision = &revision
	case is("KV-Operation"):
		switch value {
		case "DEL":
			w.Request.Operation = kvpb.BucketWriteRequest_DELETE
		case "PURGE":
			w.Request.Operation = kvpb.BucketWriteRequest_PURGE
		case "PUT":
		default:
			return BadRequest.Errorf("%s: %q is neither DEL nor PURGE", name, value)
		}
	case is("Nats-Rollup") && value == "sub":
		w.Rollup = true
	case is("Nats-TTL"):
		w.Request.TtlMillis, err = parseTTL(value)
	case is("Nats-Expected-Stream"):
		if value != keymap.StreamPrefix+w.Bucket {
			return StreamMismatch.Errorf("expected stream does not match")
		}
	case is(api.HeaderMsgID):
		w.MsgID = value
	case is(api.HeaderNote):
		note := api.UnescapeText(value)
		if err = api.CheckNote(note); err == nil {
			w.Note = api.EscapeText(note)
		}
	case is("Nats-Incr"), is(api.HeaderAdd), is(api.HeaderBound):
		return BadRequest.Errorf("the header %s is not supported in a bucket: send %s to %s%s.KEY", name, api.HeaderAdd, api.SubjectPut, w.Bucket)
	case slices.ContainsFunc(unsupportedHeaders, func(prefix string) bool { return strings.EqualFold(name[:min(len(name), len(prefix))], prefix) }):
		return BadRequest.Unsupported("the header %s: %s", name, value)
	}
	return err
}

// parseTTL reads "never", a duration or seconds.
func parseTTL(value string) (millis int64, err error) {
	if strings.EqualFold(value, "never") {
		return -1, nil
	}
	d, err := time.ParseDuration(value)
	if err != nil {
		d, err = time.ParseDuration(value + "s")
	}
	if err != nil || (d != 0 && d < time.Second) {
		return 0, TTLInvalid.Errorf("invalid per-message TTL")
	}
	return d.Milliseconds(), nil
}

// AppendPubAck appends the response to a write.
func AppendPubAck(b []byte, bucket, domain string, revision int64, duplicate bool) []byte {
	b = append(append(b, `{"stream":"`+keymap.StreamPrefix...), bucket...)
	if domain != "" {
		b = append(append(b, `","domain":"`...), domain...)
	}
	b = strconv.AppendInt(append(b, `","seq":`...), revision, 10)
	if duplicate {
		b = append(b, `,"duplicate":true`...)
	}
	return append(b, '}')
}
