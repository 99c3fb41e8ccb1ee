package slots

import (
	"errors"
	"strings"

	"github.com/kvorum/kvorum/libs/api"
)

const restored = "the store was set up anew or restored"

// ErrRestored is the error for a place in a queue that was taken in another store. Its kind is that of a deleted place.
func ErrRestored(name string) error {
	return api.Errorf(api.KindNotHeld, "%s: the place in the queue for %q is no longer valid", restored, name)
}

// IsRestored reports whether an error comes from ErrRestored.
func IsRestored(err error) bool {
	e, ok := errors.AsType[*api.Error](err)
	return ok && e.Kind == api.KindNotHeld && strings.HasPrefix(e.Message, restored)
}
