package transport

import (
	"errors"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/libs/shared/usage"
)

// The cluster secret helps without a leader, and is no remedy for a workload whose issuer is down.
func TestAdviceForDeferredLogin(t *testing.T) {
	for cause, secret := range map[string]bool{
		"this node has no leader, or has not caught up with it":                      true,
		"cannot accept the token: the issuer's keys cannot be fetched at the moment": false,
	} {
		advice := connectAdvice(errors.New("nats: " + usage.LoginDeferred + cause))
		if !strings.HasPrefix(advice, "try again") || strings.Contains(advice, "cluster secret") != secret {
			t.Errorf("for %q, the advice is %q", cause, advice)
		}
	}
}
