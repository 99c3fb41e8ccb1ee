package cli_test

import (
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/tools/kvorum/cli"
)

func TestIncompleteListOfClientsFails(t *testing.T) {
	t.Parallel()
	url := cluster(t, map[string]func(*nats.Msg) *nats.Msg{
		api.SubjectClients: func(*nats.Msg) *nats.Msg { return answer(&kvpb.ClientsResponse{Unanswered: []string{"node-2"}}) },
	})
	(&editor{t: t, flags: []string{"--server", url}}).expect("clients", cli.ExitError, "node-2 did not answer")
}
