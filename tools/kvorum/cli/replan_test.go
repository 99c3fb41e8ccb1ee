package cli_test

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/kvorumtest"
	"github.com/kvorum/kvorum/tools/kvorum/cli"
)

// mustContain ends the test unless the output of a command contains a text.
func mustContain(t *testing.T, output, text string) {
	t.Helper()
	if !strings.Contains(output, text) {
		t.Fatalf("got %q, want it to contain %q", output, text)
	}
}

// refusingCluster refuses every change because the role exists. If listed is set, it lists the role after the first refusal.
func refusingCluster(t *testing.T, listed bool) (url string, refusals *atomic.Int64) {
	t.Helper()
	refusals = new(atomic.Int64)
	return cluster(t, map[string]func(*nats.Msg) *nats.Msg{
		api.SubjectAuthStatus: func(*nats.Msg) *nats.Msg { return answer(&kvpb.AuthStatusResponse{}) },
		api.SubjectAuthList: func(*nats.Msg) *nats.Msg {
			if listed && refusals.Load() > 0 {
				return answer(&kvpb.AuthListResponse{Roles: []*kvpb.Role{{Name: "app"}}})
			}
			return answer(&kvpb.AuthListResponse{})
		},
		api.SubjectAuthChange: func(*nats.Msg) *nats.Msg {
			refusals.Add(1)
			return refuse(api.Errorf(api.KindRoleExists, "there is a role already"))
		},
	}), refusals
}

func TestAuthApplyPlansAgainAfterAnEqualRun(t *testing.T) {
	url, _ := refusingCluster(t, true)
	code, _, stderr := run(t, "roles: {app: }", "--server", url, "auth", "apply", "-")
	must.Equal(t, code, cli.ExitOK)
	must.Equal(t, stderr, "kvorum: users and roles have no effect until authentication is enabled: see kvorum auth enable\nkvorum: no changes\n")
}

func TestAuthEnableSucceedsAfterAnEqualRun(t *testing.T) {
	var enabled atomic.Bool
	url := cluster(t, map[string]func(*nats.Msg) *nats.Msg{
		api.SubjectAuthStatus: func(*nats.Msg) *nats.Msg { return answer(&kvpb.AuthStatusResponse{Enabled: enabled.Load()}) },
		api.SubjectAuthList:   func(*nats.Msg) *nats.Msg { return answer(&kvpb.AuthListResponse{}) },
		api.SubjectAuthChange: func(*nats.Msg) *nats.Msg {
			enabled.Store(true)
			return refuse(api.Errorf(api.KindUnauthenticated, "authentication was enabled"))
		},
	})
	code, _, stderr := run(t, "", "--server", url, "auth", "enable", "--password-file", file(t, "password"))
	mustContain(t, stderr, "already enabled")
	must.Equal(t, code, cli.ExitOK)
}

func TestAuthApplyGivesUpWithoutProgress(t *testing.T) {
	url, refusals := refusingCluster(t, false)
	code, _, _ := run(t, "roles: {app: }", "--server", url, "auth", "apply", "-")
	must.Equal(t, code, cli.ExitError)
	must.Equal(t, refusals.Load(), 12)
}

func TestAuthApplyWarnsBeforeItRevokesARange(t *testing.T) {
	t.Parallel()
	c := kvorumtest.Start(t)
	must.In(t).Get(c.Client().ChangeUsers(t.Context(), client.AddRole("app"),
		client.GrantSpan("app", client.MayRead, client.Interval("/a", "/m")), client.GrantSpan("app", client.MayRead, client.Prefix("/z/"))))
	_, _, stderr := run(t, "roles: {app: }", "--server", c.URL(), "auth", "apply", "--dry-run", "-")
	mustContain(t, stderr, "warning: stdin:1: the role app loses its permission for /a --to /m,")
	must.Equal(t, strings.Count(stderr, "warning"), 1)
}
