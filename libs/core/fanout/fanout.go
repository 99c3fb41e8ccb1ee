// Package fanout has the rules by which one replica of the watch fan-out broadcasts events while it holds the grant, the
// exclusive right to publish.
//
// Deprecated: no program uses it, and nodes give no grants. Watch keys with package client, or run a fan-out with services/watch.
package fanout

import (
	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

type (
	// Backfill reads the events from before the start of a replica.
	Backfill = fanout.Backfill
	// Instant is a time on a monotonic clock, in nanoseconds.
	Instant = fanout.Instant
	// Limits bounds a Publisher.
	Limits = fanout.Limits
	// Message is a NATS message to publish.
	Message = fanout.Message
	// Page is one page of the history of events.
	Page = fanout.Page
	// Publisher turns events into NATS messages.
	Publisher = fanout.Publisher
	// Query asks for the events of a range after a position.
	Query = fanout.Query
	// Range selects keys.
	Range = fanout.Range
	// Snapshot is the immutable state from which requests are answered.
	Snapshot = fanout.Snapshot
	// StoreQuestion is a request that a snapshot must send to the nodes to answer a query.
	StoreQuestion = fanout.StoreQuestion
	// View has the most recent events.
	View = fanout.View
)

// The limits and timers of a replica.
const (
	MaxQueueEvents    = fanout.MaxQueueEvents
	MaxQueueBytes     = fanout.MaxQueueBytes
	MaxPrefixes       = fanout.MaxPrefixes
	MaxTails          = fanout.MaxTails
	BatchMessages     = fanout.BatchMessages
	BatchBytes        = fanout.BatchBytes
	WindowBytes       = fanout.WindowBytes
	WindowEvents      = fanout.WindowEvents
	BackfillRevisions = fanout.BackfillRevisions
	HistoryEvents     = fanout.HistoryEvents
	HistoryBytes      = fanout.HistoryBytes
	RetryAfter        = fanout.RetryAfter
	BeatEvery         = fanout.BeatEvery
)

// NewPublisher returns a Publisher for the events after start.
func NewPublisher(l Limits, start api.Position) *Publisher { return fanout.NewPublisher(l, start) }

// Reached returns the position of an event, or the end of its revision if it is the last.
func Reached(e *kvpb.Event) api.Position { return fanout.Reached(e) }
