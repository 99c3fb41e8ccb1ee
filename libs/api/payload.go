package api

import (
	"strconv"
	"strings"
)

// Request headers for clients whose path to the nodes, such as a leaf link, has a max_payload below MaxPayloadBytes. The names do
// not start with Kv-, so that older servers ignore them.
const (
	// HeaderReplyMaxBytes bounds the reply to a request, headers included.
	HeaderReplyMaxBytes = "Reply-Max-Bytes"
	// HeaderReplyMinBytes makes a node refuse a batch request with too_large if the NATS servers between the node and the client
	// cannot carry a reply of the given size.
	HeaderReplyMinBytes = "Reply-Min-Bytes"
)

// HeaderOmitted is "true" on the reply to a write that took effect, but whose results exceed the size limit of the reply.
const HeaderOmitted = "Kv-Omitted"

const (
	// MinReplyBytes is the lower bound of HeaderReplyMaxBytes. A smaller value in that header is raised to MinReplyBytes.
	MinReplyBytes = 4096
	// MaxErrorBytes bounds the reply to a failed request, headers included.
	MaxErrorBytes = 32 << 10
)

// ReplyMaxBytes returns the limit that a request sets for its reply, or MaxPayloadBytes. A
// header that is not a positive number is ignored.
func ReplyMaxBytes(header map[string][]string) int {
	if n := sizeHeader(header, HeaderReplyMaxBytes); n > 0 {
		return min(max(n, MinReplyBytes), MaxPayloadBytes)
	}
	return MaxPayloadBytes
}

// LargeReplyMaxBytes is like ReplyMaxBytes, but allows up to PayloadBytesCeiling. It is for replies that contain values larger
// than MaxRequestBytes.
func LargeReplyMaxBytes(header map[string][]string) int {
	if n := sizeHeader(header, HeaderReplyMaxBytes); n > 0 {
		return min(max(n, MinReplyBytes), PayloadBytesCeiling)
	}
	return PayloadBytesCeiling
}

// PayloadBytes returns the NATS max_payload for the clients of a node whose --max-request-bytes is requestBytes. The result
// leaves room for the base64 encoding of values.
func PayloadBytes(requestBytes int) int { return max(MaxPayloadBytes, 2*requestBytes) }

// ReplyMinBytes returns the value of HeaderReplyMinBytes, or 0 if that is absent or invalid.
func ReplyMinBytes(header map[string][]string) int { return sizeHeader(header, HeaderReplyMinBytes) }

func sizeHeader(header map[string][]string, name string) int {
	if v := header[name]; len(v) == 1 {
		if n, err := strconv.Atoi(v[0]); err == nil && n > 0 {
			return n
		}
	}
	return 0
}

// MessageBytes returns the size of a message as NATS compares it with max_payload.
func MessageBytes(header map[string][]string, body []byte) int {
	if len(header) == 0 {
		return len(body)
	}
	size := len("NATS/1.0\r\n\r\n") + len(body)
	for name, values := range header {
		for _, v := range values {
			size += len(name) + len(": \r\n") + len(v)
		}
	}
	return size
}

// ErrReplyTooLarge is the error for a reply that exceeds the max_payload of the NATS servers between the node and the client.
func ErrReplyTooLarge(size, limit int) *Error {
	return Errorf(KindTooLarge, "the reply takes %d bytes, but the NATS servers on its path carry at most %d: "+
		"ask for less, or raise their max_payload and the nodes' --leaf-max-payload-bytes", size, limit)
}

// Shortened returns a copy of the error whose message is cut so that the error reply takes at most limit bytes. Messages quote
// parts of requests, which can be of any size.
func (e *Error) Shortened(limit int) *Error {
	short := *e
	for keep := min(len(e.Message), limit); keep > 0 && MessageBytes(short.Header(), short.Body()) > limit; {
		keep /= 2
		short.Message = strings.ToValidUTF8(e.Message[:keep], "") + "..."
	}
	return &short
}
