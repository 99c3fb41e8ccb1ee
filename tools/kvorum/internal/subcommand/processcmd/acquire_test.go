package processcmd

import (
	"context"
	"errors"
	"testing"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

func TestWhichFailuresAWaiterOutlasts(t *testing.T) {
	untilDeadline := func(kind api.Kind) error { return errors.Join(api.Errorf(kind, "refused"), context.DeadlineExceeded) }
	for name, c := range map[string]struct {
		err  error
		want bool
	}{
		"an outage":        {untilDeadline(api.KindNoLeader), true},
		"an expired lease": {api.Errorf(api.KindLeaseNotFound, "gone"), true},
		"a full disk":      {api.Errorf(api.KindNoSpace, "full"), true},
		"a lost place":     {api.Errorf(api.KindNotHeld, "deleted"), true},
		"a missing right":  {api.Errorf(api.KindPermissionDenied, "denied"), false},
		"a deleted user":   {untilDeadline(api.KindUnauthenticated), false},
		"a new password":   {untilDeadline(api.KindLoginFailed), false},
	} {
		if got := temporary(&subcommand.Session{Client: &client.Client{}}, c.err); got != c.want {
			t.Errorf("%s: temporary is %t", name, got)
		}
	}
}
