package virtualtime

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// logins accepts all logins or none.
type logins struct{ refused atomic.Bool }

func (l *logins) Check(server.ClientAuthentication) bool { return !l.refused.Load() }

// A watch waits half a minute for a callback to use rotated credentials. Fixed ones cannot become valid.
func TestWatchWaitsForRotatedCredentials(t *testing.T) {
	nkey := nats.Nkey("public", func(nonce []byte) ([]byte, error) { return nonce, nil })
	for name, c := range map[string]struct {
		login   nats.Option
		refused time.Duration
		want    error
	}{
		"nkey":           {nkey, 29 * time.Second, nil},
		"password":       {nats.UserInfoHandler(func() (string, string) { return "alice", "wonder" }), 29 * time.Second, nil},
		"token":          {nats.TokenHandler(func() string { return "token" }), 29 * time.Second, nil},
		"revoked nkey":   {nkey, 2 * time.Minute, client.ErrUnauthenticated},
		"fixed password": {nats.UserInfo("alice", "wonder"), 29 * time.Second, client.ErrUnauthenticated},
	} {
		t.Run(name, func(t *testing.T) {
			var l logins
			bubble(t, &server.Options{CustomClientAuthentication: &l, AlwaysEnableNonce: true}, func(t *testing.T, s pipes) {
				written := serveHistory(t, connect.NATS(t, url, s.option()))
				cl := connect.Client(t, url, client.NATS(s.option(), c.login))
				w := must.In(t).Get(cl.Watch(t.Context(), client.Key("/k"), client.From(2)))
				defer w.Close()

				l.refused.Store(true)
				must.OK(t, s.DisconnectClientByID(must.In(t).Get(cl.Conn().GetClientID())))
				time.Sleep(c.refused)
				written.Store(true)
				l.refused.Store(false)

				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				if r, err := w.Next(ctx); !errors.Is(err, c.want) || err == nil && r.Revision != 2 {
					t.Errorf("the watch returns %+v and %v, want the error %v", r, err, c.want)
				}
			})
		})
	}
}

// oneOfThree connects only to the address in url.
type oneOfThree struct{ pipes }

func (o oneOfThree) Dial(network, address string) (net.Conn, error) {
	if "nats://"+address != url {
		return nil, syscall.ECONNREFUSED
	}
	return o.pipes.Dial(network, address)
}

// nats.go forgets a refused login when it then fails to reach another server.
func TestRefusedLoginEndsAWatchWhileOtherServersAreDown(t *testing.T) {
	var l logins
	bubble(t, &server.Options{CustomClientAuthentication: &l}, func(t *testing.T, s pipes) {
		serveHistory(t, connect.NATS(t, url, s.option()))
		cl := connect.Client(t, url+",nats://127.0.0.1:2,nats://127.0.0.1:3", client.NATS(nats.SetCustomDialer(oneOfThree{s}), nats.Token("token")))
		w := must.In(t).Get(cl.Watch(t.Context(), client.Key("/k"), client.From(2)))
		defer w.Close()

		l.refused.Store(true)
		must.OK(t, s.DisconnectClientByID(must.In(t).Get(cl.Conn().GetClientID())))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := w.Next(ctx); !errors.Is(err, client.ErrUnauthenticated) {
			t.Errorf("the watch returns %v", err)
		}
	})
}

// serveHistory answers as a fan-out whose only event is revision 2, once that is written.
func serveHistory(t *testing.T, nc *nats.Conn) (written *atomic.Bool) {
	written = new(atomic.Bool)
	must.In(t).Get(nc.Subscribe("kv.>", func(m *nats.Msg) {
		if m.Subject != api.SubjectHistory {
			e := api.Errorf(api.KindUnknownOperation, "only the history is served")
			m.RespondMsg(&nats.Msg{Header: e.Header(), Data: e.Body()})
			return
		}
		page := &kvpb.HistoryResponse{Through: &kvpb.Position{Revision: 1}, Epoch: &kvpb.Epoch{Term: 1}}
		if written.Load() {
			page.Through.Revision = 2
			page.Events = []*kvpb.Event{{Last: true, Kv: &kvpb.KeyValue{Key: []byte("/k"), ModRevision: 2}}}
		}
		m.Respond(must.In(t).Get(proto.Marshal(page)))
	}))
	must.OK(t, nc.Flush())
	return written
}
