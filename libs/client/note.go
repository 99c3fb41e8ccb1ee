package client

import (
	"context"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
)

// noteKey is the key of the note in a context.
type noteKey struct{}

// WithNote returns a context whose writes store a note with their revisions: puts, deletes,
// transactions, revocations of leases, and changes of locks and elections. Other requests
// ignore it, and an empty note removes it.
//
// A note is UTF-8 text of up to api.MaxNoteBytes; with a longer note, writes fail with ErrTooLarge. Until all nodes are upgraded
// to a version that supports notes, writes with a note fail with ErrUnavailable or ErrBadRequest.
func WithNote(ctx context.Context, note string) context.Context {
	return context.WithValue(ctx, noteKey{}, note)
}

// addNote adds the context's note to a request that takes one.
func addNote(ctx context.Context, header nats.Header) error {
	note, _ := ctx.Value(noteKey{}).(string)
	if note == "" {
		return nil
	}
	header[api.HeaderNote] = []string{api.EscapeText(note)}
	return api.CheckNote(note)
}
