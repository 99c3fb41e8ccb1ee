package auth

import (
	"github.com/kvorum/kvorum/internal/core/mutant"
	"github.com/kvorum/kvorum/libs/api"
)

// ErrLoginOutdated refuses a request from a client that logged in before the user's credentials were changed. The error is
// temporary, because the client's own credentials, such as a certificate, may still be valid. The client's next login shows
// whether they are.
var ErrLoginOutdated = api.Errorf(api.KindUnavailable, "the user's credentials have changed since this login: log in again")

// LoginOutdated reports whether a principal's credentials have changed after the given auth revision. That revision is the last
// at which the client's login was known to be valid. If the revision is 0, meaning unknown, LoginOutdated returns false.
func (v *View) LoginOutdated(principal string, revision uint64) bool {
	return revision != 0 && v.User(principal).GetSince() > revision && !mutant.Is(mutant.OldLoginServed)
}
