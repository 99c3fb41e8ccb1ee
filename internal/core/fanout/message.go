package fanout

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/internal/protocol/eventwindow"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/api/subject"
	"github.com/kvorum/kvorum/libs/shared/position"
)

// Message is a NATS message to publish. It must not be changed once it has been published.
type Message struct {
	Subject string
	Header  map[string][]string
	Body    []byte
}

// place is the part of an event's subject that is derived from its key.
type place struct {
	tokens string
	full   bool // tokens encodes the whole key, so no Kv-Key header is needed
}

func placeOf(key []byte) place {
	tokens, full := subject.Event(key)
	return place{tokens, full}
}

// Reached returns the position of a reader that has received everything up to e. For the last event of a revision, that is the
// end of the revision.
func Reached(e *kvpb.Event) api.Position { return eventwindow.Reached(e) }

func eventBytes(e *kvpb.Event) int {
	return eventOverheadBytes + e.Kv.DataBytes()
}

// eventMessage returns the NATS message for an event. since is the value of its Kv-Since header.
func eventMessage(subj string, e *kvpb.Event, at place, since string, epoch api.Epoch) Message {
	h, values := make(map[string][]string, 10), make([]string, 0, 8)
	set := func(name, value string) { // all values share one allocation
		values = append(values, value)
		h[name] = slices.Clip(values[len(values)-1:])
	}
	set(api.HeaderRevision, strconv.FormatInt(e.Kv.ModRevision, 10))
	set(api.HeaderSub, strconv.FormatInt(e.Sub, 10))
	set(api.HeaderSince, since)
	set(api.HeaderEpoch, epoch.String())
	if !at.full {
		set(api.HeaderKey, subject.EscapeHeader(e.Kv.Key))
	}
	api.SetMetadata(h, e.Kv.TimeNanos, e.Kv.Author, e.Kv.Note)
	m := Message{Subject: subj, Header: h}
	if e.Type == kvpb.Event_DELETE {
		set(api.HeaderEvent, api.EventDelete)
		if e.Expired {
			set(api.HeaderExpired, "true")
		}
		return m
	}
	set(api.HeaderEvent, api.EventPut)
	set(api.HeaderCreateRevision, strconv.FormatInt(e.Kv.CreateRevision, 10))
	set(api.HeaderVersion, strconv.FormatInt(e.Kv.Version, 10))
	if e.Kv.Lease != 0 {
		set(api.HeaderLease, fmt.Sprintf("%016x", uint64(e.Kv.Lease)))
	}
	if e.Kv.TtlMillis != 0 {
		set(api.HeaderTTL, (time.Duration(e.Kv.TtlMillis) * time.Millisecond).String())
	}
	m.Body = e.Kv.Value
	return m
}

// sinceText returns the value of a Kv-Since header.
func sinceText(list []since) string {
	text := make([]byte, 0, 128)
	for i, s := range list {
		if i > 0 {
			text = append(text, ' ')
		}
		text = strconv.AppendInt(text, s.position.Revision, 10)
		if s.position != api.End(s.position.Revision) { // as in Position.String, without its allocations
			text = strconv.AppendInt(append(text, '.'), s.position.Sub, 10)
		}
		if s.more {
			text = append(text, '+')
		}
	}
	return string(text)
}

// Repeated returns the message for an event that is sent outside a node's stream. Every position in its Kv-Since header is the
// event's own position, so a watcher that lacks the event sees a gap and asks for history.
func Repeated(e *kvpb.Event) Message {
	at := placeOf(e.Kv.Key)
	list := slices.Repeat([]since{{position: position.Of(e)}}, len(at.appendTags(nil, e.Kv.Key)))
	return eventMessage(api.SubjectWatch+at.tokens, e, at, sinceText(list), delivery.Epoch)
}
