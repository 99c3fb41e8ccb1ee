package hub

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/feed"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
	"github.com/kvorum/kvorum/tests/hub/hubtest"
)

// The hub's limit, and keys that take several times as much together.
const (
	limit     = 128 << 10
	keysCount = 40
)

// narrow is a store behind a hub with a small max_payload.
type narrow struct {
	ctx         context.Context
	direct, app *client.Client
	first       int64 // the revision of the first key below /p/
}

func valueOf(i int) []byte {
	if i == keysCount/2 {
		return bytes.Repeat([]byte{'x'}, limit-4<<10) // fits only alone
	}
	return bytes.Repeat([]byte{'a' + byte(i%26)}, 12<<10)
}

func keyOf(i int) string { return fmt.Sprintf("/p/%02d", i) }

// Nothing that the store sends closes the link of a hub with a small max_payload, whether the nodes
// know the limit, or only the Go client does.
func TestSmallPayload(t *testing.T) {
	for name, o := range map[string]struct{ node, hub int }{
		"known to the nodes": {limit, limit}, "known to the client": {api.MaxPayloadBytes, limit}, "unknown to the client": {limit, api.MaxPayloadBytes},
	} {
		t.Run(name, func(t *testing.T) {
			ctx := begin(t)
			c := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1, Doors: true, NodeFlags: []string{"--leaf-max-payload-bytes", fmt.Sprint(o.node)}})
			h := hubtest.Start(t, hubtest.Options{Stores: []hubtest.Store{{Cluster: c, Flags: []string{"--max-payload-bytes", fmt.Sprint(o.hub)}}}, Servers: 1, Config: steady})
			n := &narrow{ctx: ctx, direct: c.Client(), app: appClient(t, h, 0, "")}
			for i := range keysCount {
				put, err := n.direct.Put(ctx, keyOf(i), valueOf(i))
				must.OK(t, err)
				if i == 0 {
					n.first = put.Revision
				}
			}
			n.pages(t)
			n.batches(t)
			if o.hub == limit {
				n.parts(t, h.URL(hubtest.App))
			}
			if o.node == limit {
				n.plainClient(t, n.app.Conn())
				n.oversized(t)
			}
			if log := h.Servers[0].Log(); strings.Contains(log, "Leafnode connection closed") {
				t.Errorf("the link was closed:\n%s", log)
			}
		})
	}
}

// complete checks that a read returned all keys below /p/, in order.
func complete(t *testing.T, what string, values [][]byte) {
	t.Helper()
	if len(values) != keysCount {
		t.Fatalf("%s returned %d of %d keys", what, len(values), keysCount)
	}
	for i, v := range values {
		if !bytes.Equal(v, valueOf(i)) {
			t.Fatalf("%s: value %d is wrong", what, i)
		}
	}
}

func (n *narrow) pages(t *testing.T) {
	span := client.Prefix("/p/")
	var listed, history, fed, saved [][]byte
	for kv, err := range n.app.List(n.ctx, span) {
		must.OK(t, err)
		listed = append(listed, kv.Value)
	}
	complete(t, "a list", listed)
	for e, err := range n.app.History(n.ctx, span, n.first) {
		must.OK(t, err)
		history = append(history, e.KV.Value)
	}
	complete(t, "the history", history)
	for after := feed.Wire(api.End(n.first - 1)); len(fed) < keysCount; {
		var page kvpb.FeedResponse
		must.OK(t, n.app.Call(n.ctx, api.SubjectFeed, &kvpb.FeedRequest{After: after}, &page))
		if len(page.Events) == 0 {
			break
		}
		for _, e := range page.Events {
			fed = append(fed, e.Kv.Value)
		}
		after = page.Through
	}
	complete(t, "the feed", fed)
	must.OK(t, n.app.Backup(n.ctx, &kvpb.BackupRequest{}, func(encoded []byte) error {
		var page kvpb.BackupPage
		err := proto.Unmarshal(encoded, &page)
		for _, kv := range page.Kvs {
			if bytes.HasPrefix(kv.Key, []byte("/p/")) {
				saved = append(saved, kv.Value)
			}
		}
		return err
	}))
	complete(t, "a backup", saved)
}

// batches makes concurrent requests that do not fit into one message, and neither do their replies.
func (n *narrow) batches(t *testing.T) {
	nc, replies := n.app.Conn(), make(chan *nats.Msg, 10_000)
	listen := sync.OnceFunc(func() {
		sub, err := nc.ChanSubscribe("_INBOX.>", replies)
		if err != nil {
			t.Error(err)
		}
		t.Cleanup(func() { _ = sub.Unsubscribe() })
	})
	for _, step := range []func(key string, value []byte) error{
		func(key string, value []byte) error {
			_, err := n.app.Put(n.ctx, key, value)
			return err
		},
		func(key string, value []byte) error {
			kv, err := n.app.Get(n.ctx, key)
			if err == nil && !bytes.Equal(kv.Value, value) {
				err = fmt.Errorf("%s has another value", key)
			}
			return err
		},
		func(key string, value []byte) error {
			listen()
			put, err := n.app.Put(n.ctx, key, nil, client.WithPrev())
			if err == nil && !put.Omitted && !bytes.Equal(put.Prev.Value, value) { // omitted after a timeout
				err = fmt.Errorf("the previous value of %s is lost", key)
			}
			return err
		},
	} {
		var wg sync.WaitGroup
		for i := range 64 {
			wg.Go(func() {
				if err := step(fmt.Sprint("/b/", i), bytes.Repeat([]byte{byte(i)}, 15<<10)); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
	}
	for len(replies) > 0 {
		if bytes.Contains((<-replies).Data, []byte("does not fit into the batch")) {
			t.Fatal("a write lost its result in a batch")
		}
	}
}

// parts has the command line write more than a message carries, in several transactions.
func (n *narrow) parts(t *testing.T, url string) {
	dir := t.TempDir()
	for i := range keysCount {
		must.OK(t, os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), valueOf(0), 0o600))
	}
	run := func(args ...string) {
		harness.Run(t, "kvorum", append(args, "--parts", "--timeout", "1m", "--server", url)...)
	}
	run("apply", dir, "/parts/")
	deleted, err := n.direct.DeleteRange(n.ctx, client.Prefix("/parts/"))
	must.OK(t, err)
	run("revert", "/parts/", "--to", fmt.Sprint(deleted.Revision-1))
	r, err := n.direct.Range(n.ctx, client.Prefix("/parts/"), client.CountOnly())
	must.OK(t, err)
	if deleted.Deleted != keysCount || r.Count != keysCount {
		t.Errorf("of %d keys, apply wrote %d and revert %d", keysCount, deleted.Deleted, r.Count)
	}
}

// plainClient makes requests in JSON that say nothing of the limit.
func (n *narrow) plainClient(t *testing.T, nc *nats.Conn) {
	var values [][]byte
	for body := "{}"; ; {
		var page struct {
			Kvs      []struct{ Value string }
			Continue string
		}
		must.OK(t, json.Unmarshal(request(n.ctx, t, nc, "kv.list.p", body).Data, &page))
		for _, kv := range page.Kvs {
			values = append(values, []byte(kv.Value))
		}
		if page.Continue == "" {
			break
		}
		body = fmt.Sprintf(`{"continue":%q}`, page.Continue)
	}
	complete(t, "kv.list", values)
	for _, subject := range []string{"kv.get.p.00", "kv.history"} { // the error quotes the header
		reply := request(n.ctx, t, nc, subject, "", api.HeaderContentType, strings.Repeat("\x80", limit/2), api.HeaderConsistency, strings.Repeat("\x80", limit/4))
		if reply.Header.Get(api.HeaderError) != string(api.KindBadRequest) || api.MessageBytes(reply.Header, reply.Data) > api.MaxErrorBytes+1024 {
			t.Errorf("%s: an error of %d bytes: %.200s", subject, len(reply.Data), reply.Data)
		}
	}
}

// oversized writes a value that cannot cross the link. Everybody who should get it there is told.
func (n *narrow) oversized(t *testing.T) {
	nc, huge := n.app.Conn(), make([]byte, 2*limit)
	plain, err := nc.SubscribeSync("kvwatch.huge")
	must.OK(t, err)
	var watches [3]*client.Watcher
	for i, w := range []struct {
		c   *client.Client
		key string
	}{{n.app, "/huge"}, {n.direct, "/huge"}, {n.app, "/small"}} {
		watches[i], err = w.c.Watch(n.ctx, client.Key(w.key))
		must.OK(t, err)
	}
	put, err := n.direct.Put(n.ctx, "/huge", huge)
	must.OK(t, err)
	_, err = n.direct.Put(n.ctx, "/small", nil)
	must.OK(t, err)

	notice, err := plain.NextMsgWithContext(n.ctx)
	must.OK(t, err)
	if e := api.ParseError(notice.Header, notice.Data); e == nil || e.Kind != api.KindTooLarge || e.Revision != put.Revision {
		t.Errorf("a plain subscriber got %v", notice.Header)
	}
	if _, err := watches[0].Next(n.ctx); api.KindOf(err) != api.KindTooLarge {
		t.Errorf("a watch behind the hub: %v", err)
	}
	if r, err := watches[1].Next(n.ctx); err != nil || len(r.Events[0].KV.Value) != len(huge) {
		t.Errorf("a watch at the node does not get the value: %v", err)
	}
	if _, err := watches[2].Next(n.ctx); err != nil {
		t.Errorf("a watch of another key: %v", err)
	}
	_, getErr := n.app.Get(n.ctx, "/huge")
	for what, err := range map[string]error{
		"a get": getErr, "a backup": n.app.Backup(n.ctx, &kvpb.BackupRequest{}, func([]byte) error { return nil }),
		"the feed": feed.NewFollower(n.app, feed.Public, api.End(put.Revision-1), nil).Follow(n.ctx, func(*kvpb.FeedResponse) error { return nil }),
	} {
		if api.KindOf(err) != api.KindTooLarge {
			t.Errorf("%s: %v", what, err)
		}
	}
	reply := request(n.ctx, t, nc, "kv.put.huge", "small", api.HeaderPrev, "true")
	if reply.Header.Get(api.HeaderOmitted) != "true" || reply.Header.Get(api.HeaderVersion) != "2" {
		t.Errorf("a put whose previous value does not fit: %v", reply.Header)
	}
}
