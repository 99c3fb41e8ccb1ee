package wire

import (
	"errors"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/protocol/advice"
	"github.com/kvorum/kvorum/libs/api"
)

// ErrUnknownOperation answers a request on a subject that belongs to no operation.
func ErrUnknownOperation(subject string) error { return advice.UnknownOperation(subject) }

// ErrorAnswer encodes an error as a reply, and also returns it as the api.Error that the client will see.
func ErrorAnswer(err error) (Answer, *api.Error) {
	e := withKind(err)
	return Answer{Header: nats.Header(e.Header()), Body: e.Body()}, e
}

// withKind gives an error a kind if it has none.
func withKind(err error) *api.Error {
	var e *api.Error
	switch {
	case errors.As(err, &e):
		return e
	case errors.Is(err, store.ErrCorrupt):
		return api.Errorf(api.KindCorrupt, "this node's data is corrupt, and it has stopped serving it: %v", err)
	case errors.Is(err, store.ErrClosed), errors.Is(err, store.ErrDiscarded):
		return api.Errorf(api.KindUnavailable, "this node is switching to a newer state or stopping: try again")
	}
	return api.Errorf(api.KindInternal, "%v", err)
}
