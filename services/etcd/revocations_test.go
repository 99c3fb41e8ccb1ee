package etcd

import (
	"log/slog"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/programs/policy"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/certs"
	"github.com/kvorum/kvorum/libs/certs/authority"
	"github.com/kvorum/kvorum/services/etcd/internal/testkit"
)

// onWrite is a log that calls a function for each line.
type onWrite func()

func (f onWrite) Write(p []byte) (int, error) {
	f()
	return len(p), nil
}

// The node fails until the gateway has warned of that. It then sends its lists, or refuses as 0.7.0 does.
func TestGatewayWaitsForTheRevocations(t *testing.T) {
	ca := must.Get(authority.Create(t.TempDir(), false))
	files := must.Get(ca.Issue(authority.Request{Kind: certs.Gateway, Name: "etcd-1", Hosts: []string{"127.0.0.1"}}, true))
	must.Get(ca.Issue(authority.Request{Kind: certs.User, Name: "bad"}, true))
	revoking := func(names ...string) *certs.Source {
		path, _, err := ca.Revoke(names...)
		must.OK(t, err)
		files.CRL = must.TempFile(t, "crl.pem", must.ReadFile(t, path))
		return must.Get(files.Load(slog.New(slog.DiscardHandler)))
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
