// Package position converts between events, positions and their form in messages.
package position

import (
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Of returns the position of an event.
func Of(e *kvpb.Event) api.Position {
	return api.Position{Revision: e.GetKv().GetModRevision(), Sub: e.GetSub()}
}

// Wire returns the form of a position in messages.
func Wire(p api.Position) *kvpb.Position { return &kvpb.Position{Revision: p.Revision, Sub: p.Sub} }

// From is the inverse of Wire. nil is the zero position.
func From(p *kvpb.Position) api.Position {
	return api.Position{Revision: p.GetRevision(), Sub: p.GetSub()}
}

// Clamped is like From, but limits Sub to the value that marks the end of a revision.
func Clamped(p *kvpb.Position) api.Position {
	return api.Position{Revision: p.GetRevision(), Sub: min(p.GetSub(), api.End(0).Sub)}
}

// End returns the position after all events of a revision, or the zero position for revision 0.
func End(revision int64) api.Position {
	if revision == 0 {
		return api.Position{}
	}
	return api.End(revision)
}

// Future is a position after the events of any store. A FeedRequest from this position reads no events, and returns the store's
// revision.
var Future = api.End(1 << 62)
