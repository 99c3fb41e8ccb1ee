// Package delivery defines the messages by which a node gets the events for its subscribers from a fan-out. The messages travel
// in the internal NATS account. Package internal/core/fanout implements both sides, and
// docs/internals/decisions/0049-each-node-has-a-position.md gives the reasons for the design.
//
// A node regularly sends a Poll to all fan-outs, and each fan-out answers with an Offer. The fan-out that the poll names also
// sends a stream of batches of events. The node delivers a Batch only if the batch starts at the position up to which the node
// has delivered events. Otherwise the node opens a new stream.
package delivery

import (
	"encoding/hex"
	"time"

	"github.com/kvorum/kvorum/libs/api"
)

const (
	// SubjectPoll carries a Poll, as JSON.
	SubjectPoll = "delivery.poll"
	// SubjectElected tells the fan-outs that a new leader now answers their requests for committed events. The message is empty.
	SubjectElected = "delivery.elected"
	// HeaderPurged is a header in a node's answer to a fan-out's request for committed events (a poll of the feed). Its value is
	// a revision before which values may have been both purged and compacted. The header is omitted if that revision is 0.
	HeaderPurged = "Kv-Purged"
	// HeaderHidden is a header in a node's answer to the poll of a fan-out, a gateway or a backup. Its value is the revision of the
	// newest purge that hides values. For a new request, only a node can tell whether the events up to there may be returned.
	HeaderHidden = "Kvorum-Hidden"
	// HeaderForClient is a header of a fan-out's poll. With the value "true", the node refuses hidden values as it does for a client.
	HeaderForClient = "Kvorum-For-Client"
)

// SubjectOffer carries an Offer to a node, as JSON.
func SubjectOffer(node string) string { return "delivery.offer." + hex.EncodeToString([]byte(node)) }

// SubjectBatch carries a Batch to a node: see Batch.Append.
func SubjectBatch(node string) string { return "delivery.batch." + hex.EncodeToString([]byte(node)) }

// Epoch is the epoch in all messages of streams, and in the fan-outs' answers to clients. Clients ignore messages whose epoch is
// below the highest that they have seen. So Epoch is constant, and higher than any epoch that the fan-outs of earlier releases
// have used.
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
	// After is the position up to which the node has delivered events. Received is the total Size of the batches that the node
	// has delivered from this stream.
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
	// Stopping says that the fan-out is stopping, and withdraws its earlier offers. Such an Offer is sent without a Poll.
	Stopping bool `json:"stopping,omitempty"`
}

// Batch describes a part of a stream from a fan-out to a node. It carries the messages for the events in (After, Through], and
// any tail and progress messages (see api.SubjectTailRoot and api.SubjectProgress).
type Batch struct {
	Stream uint64
	// Offset is the sum of the sizes of the stream's earlier batches. A size is an estimate of the bytes.
	Offset, Size   int64
	After, Through api.Position
	// Omitted are the subjects of the events that have no message, because the fan-out knows of no subscriber at the node.
	Omitted []string
	// Following, if not 0, announces the size of the next batch, because the node receives nothing else while that batch is in
	// transit.
	Following int64
	// Compacted ends the stream, because the events that follow the position After were compacted. Through is then a committed
	// position to continue from.
	Compacted bool
}
