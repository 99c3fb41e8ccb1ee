package jsapi

import (
	"fmt"
	"strconv"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/natskv/keymap"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const (
	headerStart = "NATS/1.0\r\n"
	lineEnd     = "\r\n"

	markerDelete = "KV-Operation: DEL\r\n"
	markerPurge  = "KV-Operation: PURGE\r\nNats-Rollup: sub\r\n"
	// The marker of an expiry also has the headers of a purge, because older clients treat a marker without KV-Operation as a
	// put.
	markerExpiry = "Nats-Marker-Reason: MaxAge\r\n" + markerPurge
	// This form marks an expiry as a delete. It is for Elixir's client, which lists a key whose last entry is a purge as if the
	// key existed with an empty value.
	markerExpiryAsDelete = "Nats-Marker-Reason: MaxAge\r\n" + markerDelete
)

// Entry is a put, or the marker of a delete, purge or expiry, as KeyValue clients see it.
type Entry struct {
	Position   api.Position
	Subject    string
	Value      []byte
	ValueBytes int64 // the size of the value, even if Value was not read
	Nanos      int64
	marker     string // the marker's header lines; empty for a put
}

// EntryOf converts an event of a bucket's key.
func EntryOf(bucket string, e *kvpb.Event) Entry {
	kv := e.GetKv()
	entry := Entry{
		Position: api.Position{Revision: kv.GetModRevision(), Sub: e.GetSub()}, Subject: keymap.Subject(bucket, kv.GetKey()),
		Value: kv.GetValue(), ValueBytes: int64(len(kv.GetValue())), Nanos: kv.GetTimeNanos(),
	}
	switch {
	case e.GetType() == kvpb.Event_PUT:
	case e.GetExpired():
		entry.marker = markerExpiry
	case e.GetPurged():
		entry.marker = markerPurge
	default:
		entry.marker = markerDelete
	}
	return entry
}

// ExpiryAsDelete returns a copy of an expiry's entry that is marked as a delete instead of a purge. Other entries are returned as
// they are.
func (e *Entry) ExpiryAsDelete() *Entry {
	if e.marker != markerExpiry {
		return e
	}
	deleted := *e
	deleted.marker = markerExpiryAsDelete
	return &deleted
}

// AppendHeader appends the header with which a consumer delivers the entry, if there is one.
func (e *Entry) AppendHeader(b []byte, headersOnly bool) []byte {
	if e.marker == "" && !headersOnly {
		return b
	}
	b = append(append(b, headerStart...), e.marker...)
	if headersOnly {
		b = append(strconv.AppendInt(append(b, "Nats-Msg-Size: "...), e.ValueBytes, 10), lineEnd...)
	}
	return append(b, lineEnd...)
}

// AppendDirectHeader appends the header of the response to a direct get.
func (e *Entry) AppendDirectHeader(b []byte, bucket string) []byte {
	b = append(append(b, headerStart...), e.marker...)
	b = append(append(b, "Nats-Stream: "+keymap.StreamPrefix...), bucket...)
	b = append(append(b, "\r\nNats-Subject: "...), e.Subject...)
	b = strconv.AppendInt(append(b, "\r\nNats-Sequence: "...), e.Position.Revision, 10)
	b = time.Unix(0, e.Nanos).UTC().AppendFormat(append(b, "\r\nNats-Time-Stamp: "...), time.RFC3339Nano)
	return append(b, lineEnd+lineEnd...)
}

// Stored returns the entry as a response to STREAM.MSG.GET.
func (e *Entry) Stored() any {
	type message struct {
		Subject  string    `json:"subject"`
		Sequence int64     `json:"seq"`
		Header   []byte    `json:"hdrs,omitempty"`
		Data     []byte    `json:"data,omitempty"`
		Time     time.Time `json:"time"`
	}
	return struct {
		Type    string  `json:"type"`
		Message message `json:"message"`
	}{Type("stream_msg_get"), message{e.Subject, e.Position.Revision, e.AppendHeader(nil, false), e.Value, time.Unix(0, e.Nanos).UTC()}}
}

// AppendAck appends the reply subject of a delivery, from which clients read its metadata.
func (e *Entry) AppendAck(b []byte, bucket, consumer string, sequence, pending int64) []byte {
	b = append(append(append(append(append(b, "$JS.ACK."+keymap.StreamPrefix...), bucket...), '.'), consumer...), ".1"...)
	for _, n := range [...]int64{e.Position.Revision, sequence, e.Nanos, pending} {
		b = strconv.AppendInt(append(b, '.'), n, 10)
	}
	return b
}

// Status returns the header of a status message. Each line is "Name: value".
func Status(code int, description string, lines ...string) []byte {
	b := fmt.Appendf(nil, "NATS/1.0 %d %s\r\n", code, description)
	for _, line := range lines {
		b = append(append(b, line...), lineEnd...)
	}
	return append(b, lineEnd...)
}

// Heartbeat returns the header of an idle heartbeat. stalled is the subject of an unanswered flow
// control request, if the consumer waits for one.
func Heartbeat(sent Sequences, stalled string) []byte {
	lines := []string{fmt.Sprint("Nats-Last-Consumer: ", sent.Consumer), fmt.Sprint("Nats-Last-Stream: ", sent.Stream)}
	if stalled != "" {
		lines = append(lines, "Nats-Consumer-Stalled: "+stalled)
	}
	return Status(100, "Idle Heartbeat", lines...)
}
