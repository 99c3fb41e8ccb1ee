package client

import (
	"context"
)

// noteKey is the key of the note in a context.
type noteKey struct{}

// WithNote returns a context whose writes store a note with their revisions: puts, deletes,
// transactions, revocations of leases, and changes of locks and elections. Other requests
// ignore it, and an empty note removes it.
//
// A note is UTF-8 text of up to api.MaxNoteBytes; with a longer one, writes fail with
// ErrTooLarge. Until all nodes are upgraded to a version with notes, they fail with
// ErrUnavailable or ErrBadRequest.
func WithNote(ctx context.Context, note string) context.Context {
	return context.WithValue(ctx, noteKey{}, note)
}
