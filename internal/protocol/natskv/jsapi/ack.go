package jsapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/natskv/keymap"
)

// AckPrefix returns the prefix of the reply subjects of deliveries that await an acknowledgement. It includes the domain, so that
// those subjects differ from the subjects of a real JetStream at the other end of a leaf link.
func AckPrefix(domain string) string { return "$JS.ACK." + cmp.Or(domain, "_") + "." }

// AckWildcards follows AckPrefix in a subscription to all acknowledgements.
const AckWildcards = "*.*.*.*.*.*.*.*.*"

// Delivery identifies an entry that awaits an acknowledgement.
type Delivery struct {
	Bucket, Consumer string
	Incarnation      string // tells consumers of the same name apart
	First            int64  // the consumer sequence of the entry's first delivery
}

// Append appends the part of a delivery's reply subject that follows AckPrefix. It uses the longer of JetStream's two forms,
// which has two tokens that clients ignore: an account hash and a last token. Here those tokens carry Incarnation and First.
func (d Delivery) Append(b []byte, e *Entry, deliveries, sequence, pending int64) []byte {
	return fmt.Appendf(b, "%s.%s%s.%s.%d.%d.%d.%d.%d.%d",
		d.Incarnation, keymap.StreamPrefix, d.Bucket, d.Consumer, deliveries, e.Position.Revision, sequence, e.Nanos, pending, d.First)
}

// AckKind is what a client says about a delivery.
type AckKind int

// The kinds of acknowledgements.
const (
	AckDone     AckKind = iota // +ACK, or an empty body
	AckNext                    // +NXT: like AckDone, and also a pull request for more entries
	AckNegative                // -NAK: deliver the entry again
	AckProgress                // +WPI: restart the ack wait timer
	AckTerm                    // +TERM: do not deliver the entry again
)

// Ack is a client's reply to a delivery.
type Ack struct {
	Delivery
	Kind  AckKind
	Delay time.Duration // for AckNegative, the time until the entry is delivered again
	Pull  []byte        // the pull request of AckNext; points into the body
}

// ParseAck reads a message whose subject is given without AckPrefix.
func ParseAck(subject string, body []byte) (a Ack, ok bool) {
	tokens := strings.Split(subject, ".")
	if len(tokens) != strings.Count(AckWildcards, "*") || len(body) > MaxRequestBytes {
		return a, false
	}
	first, err := strconv.ParseInt(tokens[len(tokens)-1], 10, 64)
	bucket, ok := keymap.BucketOfStream(tokens[1])
	a.Delivery = Delivery{Bucket: bucket, Consumer: tokens[2], Incarnation: tokens[0], First: first}
	switch verb, rest, _ := bytes.Cut(bytes.TrimSpace(body), []byte(" ")); string(verb) {
	case "", "+ACK", "+OK":
	case "+NXT":
		a.Kind, a.Pull = AckNext, rest
	case "-NAK":
		a.Kind, a.Delay = AckNegative, parseDelay(rest)
	case "+WPI":
		a.Kind = AckProgress
	case "+TERM":
		a.Kind = AckTerm
	default:
		return a, false
	}
	return a, ok && err == nil
}

// parseDelay reads JSON or a duration. As in JetStream, anything else is no delay.
func parseDelay(text []byte) time.Duration {
	var options struct {
		Delay float64 `json:"delay"` // PHP's client sends nanoseconds as a float
	}
	if json.Unmarshal(text, &options) != nil {
		d, _ := time.ParseDuration(string(text))
		options.Delay = float64(d)
	}
	return time.Duration(min(max(0, options.Delay), float64(maxDurableInactive)))
}
