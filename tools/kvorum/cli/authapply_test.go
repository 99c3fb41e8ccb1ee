package cli_test

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/tools/kvorum/cli"
)

// An administrator replaces the user's nkey after auth apply has made its plan.
func TestAuthApplyKeepsTheCurrentNkey(t *testing.T) {
	nkey, changes := "old", make(chan []byte, 1)
	url := cluster(t, map[string]func(*nats.Msg) *nats.Msg{
		api.SubjectAuthStatus: func(*nats.Msg) *nats.Msg { return answer(&kvpb.AuthStatusResponse{}) },
		api.SubjectAuthList: func(*nats.Msg) *nats.Msg {
			defer func() { nkey = "new" }()
			return answer(&kvpb.AuthListResponse{Users: []*kvpb.User{{Name: "app", Nkeys: []string{nkey}}}})
		},
		api.SubjectAuthChange: func(m *nats.Msg) *nats.Msg {
			changes <- m.Data
			return answer(&kvpb.AuthChangeResponse{})
		},
	})
	t.Setenv("APP_PASSWORD", "a password")
	code, _, stderr := run(t, "users: {app: {password_env: APP_PASSWORD}}", "--server", url, "auth", "apply", "-")
	if code != cli.ExitOK {
		t.Fatalf("exit code %d: %s", code, stderr)
	}
	var request kvpb.AuthChangeRequest
	must.OK(t, proto.Unmarshal(<-changes, &request))
	if got := request.Changes[0].GetSetLogin().GetNkeys(); !slices.Equal(got, []string{"new"}) {
		t.Errorf("the user gets the nkeys %q", got)
	}
}

func TestAuthApplyListsUsersOnceForAllParts(t *testing.T) {
	var lists, parts atomic.Int64
	url := cluster(t, map[string]func(*nats.Msg) *nats.Msg{
		api.SubjectAuthStatus: func(*nats.Msg) *nats.Msg { return answer(&kvpb.AuthStatusResponse{}) },
		api.SubjectAuthList: func(*nats.Msg) *nats.Msg {
			lists.Add(1)
			return answer(&kvpb.AuthListResponse{})
		},
		api.SubjectAuthChange: func(*nats.Msg) *nats.Msg {
			parts.Add(1)
			return answer(&kvpb.AuthChangeResponse{})
		},
	})
	file := []byte("users:\n")
	for i := range 3 * api.MaxAuthChanges {
		file = fmt.Appendf(file, "  u%d: {no_password: true}\n", i)
	}
	code, _, _ := run(t, string(file), "--server", url, "auth", "apply", "--parts", "-")
	must.Equal(t, code, cli.ExitOK)
	must.Equal(t, parts.Load(), 3)
	must.Equal(t, lists.Load(), 1)
}
