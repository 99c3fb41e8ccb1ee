package cli_test

import (
	"context"
	"io"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/ops"
	"github.com/kvorum/kvorum/tools/kvorum/cli"
)

// commandOf has a command line that sends each operation, by way of the Go client.
var commandOf = map[string]string{
	"get": "get /a", "range": "list /a/", "put": "put /a b", "delete": "del /a", "delete-range": "del --prefix /a/",
	"txn": `txn {"then":[{"put":{"key":"/a","value":""}}]}`, "compact": "compact 5", "history": "history --from 5", "sync": "history",
	"versions": "log /a", "range-at": "get /a --at 2020-01-02T03:04:05Z",
	"retention-list": "retain", "retention-set": "retain /a/ --versions 3", "retention-purge": "retain /a --purge",
	"quota-list": "quota list", "quota-set": "quota set /a/ --keys 3", "sizes": "du /a/",
	"status": "status", "move-leader": "move-leader node-2", "defragment": "defrag node-1", "backup": "snapshot save FILE",
	"member-list": "member list", "member-remove": "member remove node-2", "member-promote": "member promote node-2",
	"member-update": "member update node-2 --peer-address a:1",
	"auth-status":   "auth status", "auth-list": "user list", "auth-change": "role add r",
	"lease-grant": "lease grant 5s", "lease-revoke": "lease revoke 0000000000000007", "lease-list": "lease list",
	"lease-keepalive": "lease keepalive 0000000000000007", "lease-info": "lease info 0000000000000007",
	"clients": "clients", "disconnect": "clients close node-1:7",
	"campaign": "elect /l v", "observe": "elect --follow /l", "leader": "elect /l",
}

// withoutCommand lists the other operations, by the reason.
var withoutCommand = map[string]string{
	"the Go client uses another form":     "list lock unlock",
	"for gateways and services":           "batch batch-leader feed feed-leader login proclaim gateway",
	"a node adds itself when it starts":   "member-add",
	"it ends a command that holds a lock": "resign",
	"nats kv is the command line":         "bucket-write bucket-get bucket-entries bucket-info bucket-list bucket-set bucket-purge bucket-delete",
}

func TestEveryOperationHasACommand(t *testing.T) {
	exempt := map[string]bool{}
	for _, names := range withoutCommand {
		for name := range strings.FieldsSeq(names) {
			exempt[name] = true
		}
	}
	var current atomic.Pointer[func(name string)]
	url := cluster(t, map[string]func(*nats.Msg) *nats.Msg{"kv.>": func(m *nats.Msg) *nats.Msg {
		name := ops.Find(m.Subject).Name
		(*current.Load())(name)
		switch name {
		case "status":
			return answer(status("node-1", true))
		case "member-list":
			return answer(&kvpb.MembersResponse{Members: []*kvpb.Member{{Id: 1, Name: "node-1"}, {Id: 2, Name: "node-2", Learner: true}}})
		case "lease-grant":
			return answer(&kvpb.LeaseGrantResponse{Id: 7, TtlMillis: 600_000})
		}
		return answer(&kvpb.Batch{}) // an empty response of any type
	}})
	for _, op := range ops.All {
		line, known := commandOf[op.Name]
		if known == exempt[op.Name] {
			t.Errorf("%s must be either in commandOf or in withoutCommand", op.Name)
		}
		if !known {
			continue
		}
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		sent := func(name string) {
			if name == op.Name {
				cancel()
			}
		}
		current.Store(&sent)
		args := strings.Fields(strings.Replace(line, "FILE", filepath.Join(t.TempDir(), "file"), 1))
		var stderr strings.Builder
		cli.Main(ctx, append([]string{"--server", url}, args...), cli.Streams{In: strings.NewReader(""), Out: io.Discard, Err: &stderr})
		if ctx.Err() != context.Canceled {
			t.Errorf("kvorum %s does not send %s: %s", line, op.Name, &stderr)
		}
		cancel()
	}
}
