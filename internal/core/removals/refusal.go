package removals

import (
	"errors"
	"strings"

	"github.com/kvorum/kvorum/libs/api"
)

// These are the last two parts of the error with which the state machine refuses a request during a bucket's deletion or purge.
// That error's wording can never change.
const (
	stillRemoving = " is still removing keys: try again. If this lasts, "
	addDiskSpace  = "a node lacks disk space: add some, or run kvorum defrag --compact"
)

// Refused reports whether a request has failed, without any effect, because it must wait for a bucket's deletion or purge.
func Refused(err error) bool {
	e, ok := errors.AsType[*api.Error](err)
	return ok && e.Kind == api.KindUnavailable && strings.Contains(e.Message, stillRemoving)
}

// Explain rewords an error for a client's reply. Whenever a request must wait for a bucket's deletion or purge, the state
// machine's error suggests adding disk space. Explain removes that advice unless lacksSpace returns true.
func Explain(err error, lacksSpace func() bool) error {
	if !Refused(err) || lacksSpace() {
		return err
	}
	e, _ := errors.AsType[*api.Error](err)
	reworded := *e
	reworded.Message = strings.Replace(e.Message, addDiskSpace, "run kvorum status", 1)
	return &reworded
}
