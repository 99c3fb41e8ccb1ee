package page

import (
	"errors"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console/internal/session"
)

// Refreshing reports whether the request comes from the refresh loop of an open page.
func (v *Visit) Refreshing() bool { return v.R.Header.Get(session.HeaderRenews) != "" }

// Status is what the refresh loop requests for a page that is not Live. It has no content, and fails during an outage. It sends
// no request to the cluster, so open tabs cost the cluster nothing.
func Status(v *Visit) error {
	samples, err := v.Sampler.All(v.Ctx)
	if err != nil {
		return err
	}
	switch now := samples[len(samples)-1]; {
	case NeedsLogin(now.Err):
		return now.Err
	case errors.Is(now.Err, client.ErrPermissionDenied): // a hub may hide the status from a user who can read keys
	case now.Err != nil:
		return errUnreachable
	case !now.Quorate():
		return errNoQuorum
	}
	return v.OK("status", "Status", nil)
}
