package natsbus

import (
	"net/url"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/must/natstest"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/tests/harness"
)

// stoppingPair starts a server that will stop, and one that stays. The first passes its clients' puts to the channel.
func stoppingPair(t *testing.T, user string) (stops, stays *ClientBus, puts chan *nats.Msg) {
	t.Helper()
	start := func(name string, routes ...string) *ClientBus {
		cfg, ports := users("7", "8").config(name, routes...), harness.FreePorts(t, 2)
		if user == "" {
			cfg.Login = nil
		}
		cfg.Doors = Doors{Leaf: ports[0], Websocket: ports[1], Origins: []string{localPage}}
		return startClient(t, cfg)
	}
	stops = start("a")
	stays = start("b", stops.RouteAddress())
	subscribe(t, service(t, stays), api.SubjectStatus, "", func(*nats.Msg) {})
	waittest.Until(t, "the route", func() bool { return stops.Interest(api.SubjectStatus) })
	puts = make(chan *nats.Msg, 1)
	for _, as := range []string{"", As("*")} {
		subscribe(t, service(t, stops), as+api.SubjectPut+">", "q", func(m *nats.Msg) { puts <- m })
	}
	return stops, stays, puts
}

var waysIn = map[string]func(t *testing.T, user string, stops, stays *ClientBus) *nats.Conn{
	"direct": func(t *testing.T, user string, stops, stays *ClientBus) *nats.Conn {
		return connect.NATS(t, stops.URL()+","+stays.URL(), as(user), nats.DontRandomize())
	},
	"websocket": func(t *testing.T, user string, stops, stays *ClientBus) *nats.Conn {
		return connect.NATS(t, "ws://"+stops.cfg.Doors.Websocket+",ws://"+stays.cfg.Doors.Websocket, as(user), nats.DontRandomize())
	},
	"leaf": func(t *testing.T, user string, stops, stays *ClientBus) *nats.Conn {
		hub := natstest.Start(t, &server.Options{LeafNode: linkTo("", user, stops, stays)})
		waittest.Until(t, "the link", func() bool { return hub.GlobalAccount().SubscriptionInterest(api.SubjectPut + "a") })
		return connect.NATS(t, hub.ClientURL())
	},
	// This is the set-up that kvorum nats-config prints.
	"imported leaf": func(t *testing.T, user string, stops, stays *ClientBus) *nats.Conn {
		link, app := server.NewAccount("KVORUM"), server.NewAccount("APP")
		must.OK(t, link.AddServiceExport("kv.>", nil))
		must.OK(t, app.AddServiceImport(link, "kv.>", "kv.>"))
		hub := natstest.Start(t, &server.Options{
			Accounts: []*server.Account{link, app}, Users: []*server.User{{Username: "app", Password: "p", Account: app}},
			LeafNode: linkTo(link.Name, user, stops, stays),
		})
		link = must.In(t).Get(hub.LookupAccount(link.Name)) // the server has made a copy
		waittest.Until(t, "the link", func() bool { return link.SubscriptionInterest(api.SubjectPut + "a") })
		return connect.NATS(t, hub.ClientURL(), nats.UserInfo("app", "p"))
	},
}

// linkTo returns the settings with which an account of a hub links to the first of some servers that runs.
func linkTo(account, user string, servers ...*ClientBus) server.LeafNodeOpts {
	remote := &server.RemoteLeafOpts{LocalAccount: account, NoRandomize: true}
	for _, s := range servers {
		u := &url.URL{Host: s.cfg.Doors.Leaf}
		if user != "" {
			u.User = url.UserPassword(user, "secret of "+user)
		}
		remote.URLs = append(remote.URLs, u)
	}
	return server.LeafNodeOpts{Remotes: []*server.RemoteLeafOpts{remote}, ReconnectInterval: 10 * time.Millisecond}
}

func TestAReplyFollowsItsClient(t *testing.T) {
	for way, dial := range waysIn {
		for _, user := range []string{"", "7"} {
			t.Run(way+"/"+user, func(t *testing.T) {
				stops, stays, puts := stoppingPair(t, user)
				nc, replies := dial(t, user, stops, stays), make(chan *nats.Msg, 1)
				go func() {
					reply, _ := nc.Request(api.SubjectPut+"a", nil, waittest.Timeout)
					replies <- reply
				}()
				put := first(t, puts)
				stops.SendClientsAway()
				waittest.Until(t, "the connection to end", func() bool { return len(stops.Connections()) == 0 })
				must.OK(t, put.RespondMsg(&nats.Msg{Header: nats.Header{"Kv-Revision": {"2"}}, Data: []byte("done")}))
				must.OK(t, put.Sub.Drain())
				waittest.Until(t, "the reply to be sent", func() bool { return !put.Sub.IsValid() })
				stops.FinishHandover()
				stops.Close()
				if reply := first(t, replies); reply == nil || string(reply.Data) != "done" || reply.Header.Get("Kv-Revision") != "2" {
					t.Errorf("the reply is %+v", reply)
				}
			})
		}
	}
}

// A node that leaves the cluster loses its routes before FinishHandover.
func TestAwaitHandoverWaitsForASlowClient(t *testing.T) {
	stops, stays, puts := stoppingPair(t, "")
	nc := connect.NATS(t, stops.URL()+","+stays.URL(), nats.DontRandomize(),
		nats.ReconnectToServer(func(pool []nats.Server, _ nats.ServerInfo) (*nats.Server, time.Duration) {
			return &pool[slices.IndexFunc(pool, func(s nats.Server) bool { return s.URL.String() == stays.URL() })], time.Second
		}))
	inbox := must.In(t).Get(nc.SubscribeSync("_INBOX.slow.*"))
	must.OK(t, nc.PublishRequest(api.SubjectPut+"a", "_INBOX.slow.1", nil))
	put := first(t, puts)
	stops.SendClientsAway()
	must.OK(t, put.Respond(nil))
	must.OK(t, put.Sub.Drain())
	waittest.Until(t, "the reply to be sent", func() bool { return !put.Sub.IsValid() })
	stops.AwaitHandover()
	stops.Close()
	must.In(t).Get(inbox.NextMsg(waittest.Timeout))
}

func TestOnlyRepliesFollowAClient(t *testing.T) {
	const inbox = "_INBOX.shared."
	stops, stays, _ := stoppingPair(t, "")
	nc, heard := waysIn["direct"](t, "", stops, stays), make(chan *nats.Msg, 10)
	for _, subject := range []string{inbox + "*", "app.events.*"} {
		subscribe(t, nc, subject, "", func(*nats.Msg) {})
	}
	// The server that stays gets each message once from its publisher, so a second one is from the handover.
	bystander, publisher := dial(t, stays), service(t, stops)
	must.In(t).Get(bystander.ChanSubscribe("app.events.>", heard))
	must.In(t).Get(bystander.ChanSubscribe(inbox+">", heard))
	waittest.Until(t, "the bystander", func() bool { return stops.Interest(inbox + "a.b") })
	stops.SendClientsAway()
	must.OK(t, publisher.Publish("app.events.a", nil))
	must.OK(t, publisher.PublishRequest(inbox+"request", "_INBOX.other", nil))
	must.OK(t, publisher.Publish(inbox+"reply", nil))
	must.OK(t, publisher.Flush())
	stops.FinishHandover()
	for _, want := range []string{"app.events.a", inbox + "request", inbox + "reply", inbox + "reply"} {
		must.Equal(t, first(t, heard).Subject, want)
	}
}

func TestAKeptReplyStaysInItsAccount(t *testing.T) {
	stops, stays, puts := stoppingPair(t, "7")
	nc, other := waysIn["direct"](t, "7", stops, stays), dial(t, stays, as("8"))
	own, foreign := must.In(t).Get(nc.SubscribeSync("_INBOX.same.*")), must.In(t).Get(other.SubscribeSync("_INBOX.same.*"))
	must.OK(t, other.Flush())
	must.OK(t, nc.PublishRequest(api.SubjectPut+"a", "_INBOX.same.1", nil))
	put := first(t, puts)
	stops.SendClientsAway()
	must.OK(t, put.Respond(nil))
	must.In(t).Get(own.NextMsg(waittest.Timeout))
	stops.FinishHandover()
	must.OK(t, other.Flush())
	if n, _, err := foreign.Pending(); n != 0 || err != nil {
		t.Errorf("another user has got %d messages: %v", n, err)
	}
}

func TestAClientWithoutAnInboxIsSentAwayLater(t *testing.T) {
	stops, stays, puts := stoppingPair(t, "")
	nc := waysIn["direct"](t, "", stops, stays)
	stops.SendClientsAway()
	inbox := must.In(t).Get(nc.SubscribeSync("_INBOX.late.*"))
	must.OK(t, nc.PublishRequest(api.SubjectPut+"a", "_INBOX.late.1", nil))
	put := first(t, puts)
	stops.SendClientsAway()
	waittest.Until(t, "the client to move", func() bool { return nc.ConnectedServerName() == "b" })
	must.OK(t, put.Respond(nil))
	must.In(t).Get(inbox.NextMsg(waittest.Timeout))
	stops.FinishHandover()
}

func TestOurOwnClientsNeedNoHandover(t *testing.T) {
	stops, _, _ := stoppingPair(t, "")
	subscribe(t, dial(t, stops, nats.Name("app "+api.SelfFailover)), "_INBOX.a.*", "", func(*nats.Msg) {})
	stops.SendClientsAway()
	if stops.handover != nil {
		t.Error("the server has begun a handover")
	}
}
