package etcd

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/certs/authority"
	"github.com/kvorum/kvorum/internal/svc/policy"
	"github.com/kvorum/kvorum/internal/testkit/must"
	mustconnect "github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/etcd/internal/testkit"
	"github.com/kvorum/kvorum/services/etcd/internal/upstream"
)

// onWrite is a log that calls a function for each line.
type onWrite func()

func (f onWrite) Write(p []byte) (int, error) {
	f()
	return len(p), nil
}

// The node fails until the gateway has warned of that. It then sends its lists, or refuses as 0.7.0 does.
func TestGatewayWaitsForTheRevocations(t *testing.T) {
	t.Parallel()
	ca := must.In(t).Get(authority.Create(t.TempDir(), false))
	files := must.In(t).Get(ca.Issue(authority.Request{Kind: certs.Gateway, Name: "etcd-1", Hosts: []string{"127.0.0.1"}}, true))
	must.In(t).Get(ca.Issue(authority.Request{Kind: certs.User, Name: "bad"}, true))
	revoking := func(names ...string) *certs.Source {
		path, _, err := ca.Revoke(names...)
		must.OK(t, err)
		files.CRL = must.TempFile(t, "crl.pem", must.ReadFile(t, path))
		return must.In(t).Get(files.Load(slog.New(slog.DiscardHandler)))
	}
	gateways := map[bool]*certs.Source{false: revoking(), true: revoking()}
	node := revoking("bad")
	for refuses, own := range gateways {
		var warned atomic.Bool
		st := fakeStore(t, testkit.Answers{api.SubjectGateway: func(m *nats.Msg) *nats.Msg {
			ask := new(kvpb.GatewayRequest)
			switch {
			case !warned.Load():
				return testkit.Refusal(api.KindOverloaded)
			case refuses || proto.Unmarshal(m.Data, ask) != nil:
				return testkit.Refusal(api.KindBadRequest)
			}
			return testkit.Answer(t, &kvpb.GatewayResponse{Revocations: policy.RevocationsPage(node, ask.Revocations, api.MaxPayloadBytes)})
		}})
		log := slog.New(slog.NewTextHandler(onWrite(func() { warned.Store(true) }), nil))
		followRevocations(t.Context(), Config{Certs: own, Logger: log}, st)
		if kept := own.Trust().Kept; !warned.Load() || (kept == 0) != refuses {
			t.Errorf("refuses %v: warned %v, and kept %d revocations", refuses, warned.Load(), kept)
		}
	}
}

func TestGatewayDoesNotWaitForRevocationsThatItsHubDenies(t *testing.T) {
	ca := must.In(t).Get(authority.Create(t.TempDir(), false))
	files := must.In(t).Get(ca.Issue(authority.Request{Kind: certs.Gateway, Name: "etcd-1", Hosts: []string{"127.0.0.1"}}, true))
	path, _, err := ca.Revoke()
	must.OK(t, err)
	files.CRL = path
	denied := &server.Permissions{Publish: &server.SubjectPermission{Deny: []string{"kv.admin.>"}}}
	hub := must.In(t).Get(server.NewServer(&server.Options{
		Host: "127.0.0.1", Port: server.RANDOM_PORT, NoSigs: true, NoAuthUser: "gateway", Users: []*server.User{{Username: "gateway", Permissions: denied}},
	}))
	hub.Start()
	t.Cleanup(hub.Shutdown)
	if !hub.ReadyForConnections(time.Minute) {
		t.Fatal("the hub does not start")
	}
	st := &upstream.Store{Client: mustconnect.Client(t, hub.ClientURL(), client.Timeout(100*time.Millisecond))}
	ctx, cancel := context.WithCancel(t.Context()) // a deadline would replace the client's timeout
	defer time.AfterFunc(time.Minute, cancel).Stop()
	log := slog.New(slog.DiscardHandler)
	followRevocations(ctx, Config{Certs: must.In(t).Get(files.Load(log)), Logger: log}, st)
	if ctx.Err() != nil {
		t.Error("the gateway keeps waiting")
	}
}
