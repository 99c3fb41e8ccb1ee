package hub

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
	"github.com/kvorum/kvorum/tests/hub/hubtest"
)

var keepJetStream = []string{"--keep-jetstream"}

func TestOnlyOtherAccountsHaveJetStream(t *testing.T) {
	ctx := begin(t)
	c := harness.Start(t, harness.Options{Nodes: 1, Doors: true})
	for _, operator := range []bool{false, true} {
		h := hubtest.Start(t, hubtest.Options{Stores: []hubtest.Store{{Cluster: c}}, Servers: 1, Operator: operator})
		for account, want := range map[string]error{hubtest.App: jetstream.ErrJetStreamNotEnabledForAccount, hubtest.Other: nil} {
			if _, err := must.In(t).Get(jetstream.New(h.Conn(account, 0))).AccountInfo(ctx); !errors.Is(err, want) {
				t.Errorf("%s, operator mode %t: %v, want %v", account, operator, err, want)
			}
		}
	}
}

func TestImportNamesTheMissingFlag(t *testing.T) {
	ctx := begin(t)
	c := harness.Start(t, harness.Options{Nodes: 1, Doors: true, OwnUsers: true})
	h := hubtest.Start(t, hubtest.Options{Stores: []hubtest.Store{{Cluster: c, Flags: keepJetStream}}, Servers: 1, Config: steady})
	must.In(t).Get(must.In(t).Get(jetstream.New(h.Conn(hubtest.App, 0))).CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "b"}))
	out, err := harness.Command(t, "kvorum", "--server", c.URLs[0], "--timeout", "1m", "import", "nats-kv", h.URL(hubtest.App)).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "start all nodes with --nats-kv") {
		t.Errorf("%v: %s", err, out)
	}
}

// A stream has a message with the headers of the key's next event, and sends it to the subject of that event.
func TestWatchIgnoresMessagesOfJetStream(t *testing.T) {
	ctx := begin(t)
	c := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1, Doors: true})
	h := hubtest.Start(t, hubtest.Options{Stores: []hubtest.Store{{Cluster: c, Flags: keepJetStream}}, Servers: 1, Config: steady})
	app := appClient(t, h, 0, "")
	nc := app.Conn()
	js := must.In(t).Get(jetstream.New(nc))
	for name, send := range map[string]func(stream jetstream.StreamConfig, m *nats.Msg, to string){
		"republish": func(stream jetstream.StreamConfig, m *nats.Msg, to string) {
			stream.RePublish = &jetstream.RePublish{Source: m.Subject, Destination: to}
			must.In(t).Get(js.CreateStream(ctx, stream))
			must.In(t).Get(js.PublishMsg(ctx, m))
		},
		"get": func(stream jetstream.StreamConfig, m *nats.Msg, to string) {
			stream.AllowDirect = true
			must.In(t).Get(js.CreateStream(ctx, stream))
			must.In(t).Get(js.PublishMsg(ctx, m))
			must.OK(t, nc.PublishRequest("$JS.API.DIRECT.GET."+stream.Name, to, []byte(`{"seq":1}`)))
		},
		"consumer": func(stream jetstream.StreamConfig, m *nats.Msg, to string) {
			must.In(t).Get(js.CreateStream(ctx, stream))
			m.Header.Set(api.HeaderKey, "/consumer") // it arrives under the stream's subject
			must.In(t).Get(js.PublishMsg(ctx, m))
			must.In(t).Get(js.CreatePushConsumer(ctx, stream.Name, jetstream.ConsumerConfig{DeliverSubject: to, AckPolicy: jetstream.AckNonePolicy}))
		},
	} {
		key, subject := "/"+name, api.SubjectWatch+name
		plain, w := must.In(t).Get(nc.SubscribeSync(subject)), must.In(t).Get(app.Watch(ctx, client.Key(key)))
		var event *nats.Msg
		var revision int64
		for event == nil || event.Header.Get(api.HeaderRevision) != fmt.Sprint(revision) { // the subscription has to reach the node
			if pending, _, _ := plain.Pending(); pending == 0 {
				revision = must.In(t).Get(app.Put(ctx, key, []byte("real"))).Revision
			}
			event, _ = plain.NextMsg(time.Second)
		}
		for must.In(t).Get(w.Next(ctx)).Revision < revision {
		}
		copied := &nats.Msg{Subject: "stored." + name, Header: event.Header, Data: []byte("stored")}
		copied.Header.Set(api.HeaderRevision, fmt.Sprint(revision+1))
		send(jetstream.StreamConfig{Name: name, Subjects: []string{copied.Subject}, Storage: jetstream.MemoryStorage}, copied, subject)
		for string(must.In(t).Get(plain.NextMsgWithContext(ctx)).Data) != "stored" {
		}
		must.In(t).Get(app.Put(ctx, key, []byte("real")))
		if got := must.In(t).Get(w.Next(ctx)).Events[0].KV.Value; string(got) != "real" {
			t.Errorf("%s: the watch got %q", name, got)
		}
	}
}
