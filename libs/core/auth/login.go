package auth

import (
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/mutant"
)

// ErrLoginOutdated refuses a request whose login precedes a change of the user's credentials. It is temporary, because
// the client's own credentials, such as a certificate, may still be valid: its next login decides that.
var ErrLoginOutdated = api.Errorf(api.KindUnavailable, "the user's credentials have changed since this login: log in again")

// LoginOutdated reports whether a principal's credentials have changed after the auth revision at which its login was
// last known to be valid. A revision of 0 is unknown.
func (v *View) LoginOutdated(principal string, revision uint64) bool {
	return revision != 0 && v.User(principal).GetSince() > revision && !mutant.Is(mutant.OldLoginServed)
}
