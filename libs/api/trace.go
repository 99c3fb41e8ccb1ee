package api

import "regexp"

// HeaderTrace carries the W3C trace context of a request. Nodes write it to their logs, so that the request can be found there.
// It has no other effect.
const HeaderTrace = "traceparent"

var trace = regexp.MustCompile(`^00-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}$`)

// IsTrace reports whether text is a valid W3C traceparent value of version 00.
func IsTrace(text string) bool { return trace.MatchString(text) }
