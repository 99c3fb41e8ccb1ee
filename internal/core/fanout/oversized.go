package fanout

import (
	"fmt"
	"maps"
	"strconv"
	"strings"

	"github.com/kvorum/kvorum/libs/api"
)

// WithinLimits returns the message, or an error notice in its place if the message is too large. A message above the payload
// limit of NATS leaf node connections would close such a connection. A few messages above api.MaxPayloadBytes would turn all
// watchers into slow consumers. NATS cannot send a message to only some subscribers of a subject, so all subscribers get the
// notice.
//
// leafLimitBelow returns the payload limit of leaf links if size exceeds it, and otherwise 0.
func WithinLimits(m Message, leafLimitBelow func(size int) int) Message {
	size := api.MessageBytes(m.Header, m.Body)
	if limit := leafLimitBelow(size); limit != 0 {
		return oversizedNotice(m, size, fmt.Sprintf("the nodes' --leaf-max-payload-bytes of %d", limit))
	}
	if size > api.MaxPayloadBytes {
		return oversizedNotice(m, size, strconv.Itoa(api.MaxPayloadBytes))
	}
	return m
}

// oversizedNotice returns a message with the position of an event, and with an error in place of the event's value. Its Kv-Since
// header has the event's own position, so a watcher sees a gap and asks for the history.
func oversizedNotice(event Message, size int, limit string) Message {
	e := api.Errorf(api.KindTooLarge, "the event takes %d bytes, more than %s: read it with %s", size, limit, api.SubjectHistory)
	h := map[string][]string{}
	for _, name := range []string{api.HeaderRevision, api.HeaderSub, api.HeaderEpoch, api.HeaderKey, api.HeaderClusterUID} {
		if v := event.Header[name]; v != nil {
			h[name] = v
		}
	}
	since := strings.Fields(event.Header[api.HeaderSince][0])
	for i := range since {
		since[i] = h[api.HeaderRevision][0] + "." + h[api.HeaderSub][0]
	}
	h[api.HeaderSince] = []string{strings.Join(since, " ")}
	maps.Copy(h, e.Header())
	return Message{Subject: event.Subject, Header: h, Body: e.Body()}
}
