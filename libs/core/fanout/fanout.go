// Package fanout keeps the names that releases have exported from the core of the watch fan-out. The implementation and its
// documentation are in internal/core/fanout.
package fanout

import (
	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

type (
	// Action is what the caller of Lifecycle.Tick must do.
	Action = fanout.Action
	// Backfill reads the events from before the start of a replica.
	Backfill = fanout.Backfill
	// Grant is a replica's knowledge of whether it may publish.
	Grant = fanout.Grant
	// Instant is a time on a monotonic clock, in nanoseconds.
	Instant = fanout.Instant
	// Lifecycle is a replica across its active and idle periods.
	Lifecycle = fanout.Lifecycle
	// Limits bounds a Publisher.
	Limits = fanout.Limits
	// Message is what to publish.
	Message = fanout.Message
	// Page is a part of the history.
	Page = fanout.Page
	// Publisher turns events into messages.
	Publisher = fanout.Publisher
	// Query asks for the events of a range after a position.
	Query = fanout.Query
	// Range selects keys.
	Range = fanout.Range
	// Replica decides whether a replica may publish, and what.
	Replica = fanout.Replica
	// Snapshot is what requests are answered from.
	Snapshot = fanout.Snapshot
	// StoreQuestion is what a snapshot must ask the nodes.
	StoreQuestion = fanout.StoreQuestion
	// View has the most recent events.
	View = fanout.View
)

// The values of Action.
const (
	Continue = fanout.Continue
	AskAgain = fanout.AskAgain
	GoIdle   = fanout.GoIdle
	WakeUp   = fanout.WakeUp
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
	RenewEvery        = fanout.RenewEvery
	RetryAfter        = fanout.RetryAfter
	GrantPatience     = fanout.GrantPatience
	BeatEvery         = fanout.BeatEvery
)

// NewGrant returns the grant of a replica that may not publish yet.
func NewGrant(replica string) *Grant { return fanout.NewGrant(replica) }

// NewPublisher returns a Publisher for the events after start.
func NewPublisher(l Limits, start api.Position) *Publisher { return fanout.NewPublisher(l, start) }

// NewReplica returns a replica, whose name must be unique.
func NewReplica(name string, l Limits) *Replica { return fanout.NewReplica(name, l) }

// Before returns the position after which an event comes first.
func Before(e *kvpb.Event) api.Position { return fanout.Before(e) }

// Reached returns the position of an event, or the end of its revision if it is the last.
func Reached(e *kvpb.Event) api.Position { return fanout.Reached(e) }

// Watched reports whether anybody subscribes to the progress messages.
func Watched(interest func(subject string) bool) bool { return fanout.Watched(interest) }
