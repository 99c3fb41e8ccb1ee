// Package delivery defines the messages by which a node gets the events for its subscribers from a fan-out. They travel in the
// internal NATS account. Package internal/core/fanout has the rules of both sides, and
// docs/internals/decisions/0049-each-node-has-a-position.md the reasons.
//
// A node regularly sends a Poll to all fan-outs, and each answers with an Offer. The fan-out that the poll names also sends
// a stream of batches. The node delivers a Batch only if it continues the node's position, and otherwise opens a new stream.
package delivery

import (
	"encoding/hex"
	"time"

	"github.com/kvorum/kvorum/libs/api"
)

const (
	// SubjectPoll carries a Poll, as JSON.
	SubjectPoll = "delivery.poll"
	// SubjectElected tells the fan-outs that a new leader answers their polls of the feed. The message is empty.
	SubjectElected = "delivery.elected"
	// HeaderPurged is a header of a node's answers to the fan-outs' polls of the feed. It has a revision before which values may
	// have been both purged and compacted. It is omitted if that is 0.
	HeaderPurged = "Kv-Purged"
)

// SubjectOffer carries an Offer to a node, as JSON.
func SubjectOffer(node string) string { return "delivery.offer." + hex.EncodeToString([]byte(node)) }

// SubjectBatch carries a Batch to a node: see Batch.Append.
func SubjectBatch(node string) string { return "delivery.batch." + hex.EncodeToString([]byte(node)) }

// Epoch is the epoch in all messages of streams, and in the fan-outs' answers to clients. Clients ignore an epoch below the
// highest that they have seen. So it is constant, and above any epoch that the fan-outs of earlier releases have used.
var Epoch = api.Epoch{Term: 1_000_000_000, N: 1}

// Poll is a node's request to all fan-outs.
type Poll struct {
	Node       string `json:"node"`
	ClusterUID string `json:"cluster_uid,omitempty"`
	// Sent is the time since the node's start, in nanoseconds.
	Sent int64 `json:"sent"`
	// HasLeader is false while the node knows of no leader. Its stream then has no progress messages.
	HasLeader bool `json:"has_leader,omitempty"`
	// LeaderRoundTrips are the node's round-trip times to the fan-outs, by name. Only the leader sets them.
	LeaderRoundTrips map[string]time.Duration `json:"leader_round_trips,omitempty"`

	// FanOut names the fan-out that must send the stream. It is empty if the node wants no stream.
	FanOut string `json:"fanout,omitempty"`
	// Stream identifies the stream. The sequence numbers of the stream's progress messages count up from it. It is a Unix time in
	// microseconds, so that those numbers also rise from one stream to the next.
	Stream uint64 `json:"stream,omitempty"`
	// After is the node's position, and Received the sum of the sizes of the stream's batches that it has delivered.
	After    api.Position `json:"after"`
	Received int64        `json:"received,omitempty"`
	// All forbids the fan-out to omit events.
	All bool `json:"all,omitempty"`
}

// Offer is a fan-out's answer to a Poll.
type Offer struct {
	FanOut string `json:"fanout"`
	Sent   int64  `json:"sent"` // copied from the poll
	// Through is the position up to which the fan-out has read the committed events.
	Through api.Position `json:"through"`
	// LeaderRoundTrip is the fan-out's round-trip time to the leader, from the last Poll.LeaderRoundTrips.
	LeaderRoundTrip time.Duration `json:"leader_round_trip,omitempty"`
	// Stopping withdraws the fan-out's offers. It is sent without a poll.
	Stopping bool `json:"stopping,omitempty"`
}

// Batch describes a part of a stream: the messages for the events in (After, Through], and any tails and progress.
type Batch struct {
	Stream uint64
	// Offset is the sum of the sizes of the stream's earlier batches. A size is an estimate of the bytes.
	Offset, Size   int64
	After, Through api.Position
	// Omitted are the subjects of the events that have no message, because the fan-out knows of no subscriber at the node.
	Omitted []string
	// Following, if not 0, announces that the next batch has this size. The node hears nothing else during its transfer.
	Following int64
	// Compacted ends the stream: the events after After are gone. Through is then a committed position to continue from.
	Compacted bool
}
