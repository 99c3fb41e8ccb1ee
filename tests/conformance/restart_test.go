package conformance

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/certs/authority"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// writeCount is what one stock connection has done. It sends one write at a time: an addition, or a put of the KeyValue API.
type writeCount struct {
	Subject      string
	Sent, Failed int64
	Errors       []string
}

func (w writeCount) key() string {
	return "/" + strings.ReplaceAll(strings.TrimPrefix(strings.TrimPrefix(w.Subject, api.SubjectPut), "$KV."), ".", "/")
}

func stockSubjects(library string) (subjects []string) {
	for i := range 3 {
		subjects = append(subjects, fmt.Sprint(api.SubjectPut, library, i), fmt.Sprint("$KV.b.", library, i))
	}
	return subjects
}

// startStockScript runs a script that connects once for each subject, prints an object, and writes until its input ends.
func startStockScript(t *testing.T, urls, ca, library string, argv ...string) (stop func() []writeCount) {
	cmd := exec.CommandContext(t.Context(), argv[0], append(append(argv[1:], urls), stockSubjects(library)...)...)
	var log bytes.Buffer
	cmd.Env, cmd.Stderr = append(os.Environ(), "TEST_CA="+ca), &log
	in, out := must.In(t).Get(cmd.StdinPipe()), json.NewDecoder(must.In(t).Get(cmd.StdoutPipe()))
	must.OK(t, cmd.Start())
	must.OK(t, out.Decode(&struct{}{}))
	return func() (counts []writeCount) {
		must.OK(t, in.Close())
		if err := errors.Join(out.Decode(&counts), cmd.Wait()); err != nil {
			t.Fatalf("%v: %s", err, &log)
		}
		return counts
	}
}

func startStockGo(t *testing.T, urls string, options []nats.Option) (stop func() []writeCount) {
	var stopped atomic.Bool
	var writers sync.WaitGroup
	subjects := stockSubjects("go")
	counts := make([]writeCount, len(subjects))
	for i, subject := range subjects {
		nc, count, request := connect.NATS(t, urls, options...), &counts[i], &nats.Msg{Subject: subject}
		if count.Subject = subject; strings.HasPrefix(subject, api.SubjectPut) {
			request.Header = nats.Header{api.HeaderAdd: {"1"}}
		}
		writers.Go(func() {
			for ; !stopped.Load() && t.Context().Err() == nil; count.Sent++ {
				reply, err := nc.RequestMsg(request, 20*time.Second)
				if err != nil || reply.Header.Get(api.HeaderError) != "" || bytes.Contains(reply.Data, []byte(`"error"`)) {
					count.Failed++
				}
			}
		})
	}
	return func() []writeCount {
		stopped.Store(true)
		writers.Wait()
		return counts
	}
}

// secure turns users and TLS on, and returns the file of the CA.
func secure(t *testing.T, c *harness.Cluster) string {
	c.EnableUsers(harness.User("app", "app", "root")...).Close()
	ca := must.In(t).Get(authority.Create(t.TempDir(), false))
	harness.KillAll(c.Nodes)
	for _, node := range c.Nodes {
		files := must.In(t).Get(ca.Issue(authority.Request{Kind: certs.Node, Name: node.Name, Hosts: []string{"127.0.0.1"}}, true))
		node.Restart("--ca-file", ca.Files().Cert, "--cert-file", files.Cert, "--key-file", files.Key)
	}
	return ca.Files().Cert
}

func TestStockClientsInARollingRestart(t *testing.T) {
	python := pythonLibrary("nats-py", "stock.py")
	python.require(t)
	typeScriptLibrary().require(t)
	for _, name := range []string{"plain", "secured", "websocket"} {
		t.Run(name, func(t *testing.T) {
			c := harness.Start(t, harness.Options{Nodes: 3, NatsKV: true, OwnUsers: true, Doors: name == "websocket"})
			urls, ca := strings.Join(c.URLs, ","), ""
			var options []nats.Option
			if name == "secured" {
				ca = secure(t, c)
				options = []nats.Option{nats.RootCAs(ca), nats.UserInfo("app", "app")}
			}
			awaitNode := func(i int) (cl *client.Client) {
				c.Until("the node to be ready", func(ctx context.Context) bool {
					if cl == nil {
						cl, _ = client.Connect(ctx, c.URLs[i], client.GivenServersOnly(), client.NATS(options...))
					}
					return cl != nil && c.Status(ctx, cl, i).GetReady()
				})
				t.Cleanup(cl.Close)
				return cl
			}
			for i := range c.Nodes {
				awaitNode(i)
			}
			nc := connect.NATS(t, urls, options...)
			must.In(t).Get(must.In(t).Get(jetstream.New(nc)).CreateKeyValue(waittest.Context(t), jetstream.KeyValueConfig{Bucket: "b"}))
			nc.Close()
			var stops []func() []writeCount
			if name == "websocket" {
				stops = append(stops, startStockGo(t, "ws://"+strings.Join(c.Websockets, ",ws://"), nil))
			} else {
				stops = append(stops, startStockScript(t, urls, ca, "python", python.argv...),
					startStockScript(t, urls, ca, "js", "node", "drivers/stock.mjs"), startStockGo(t, urls, options))
			}
			var cl *client.Client
			for i, node := range c.Nodes {
				node.Terminate()
				node.Start()
				cl = awaitNode(i)
			}
			for _, stop := range stops {
				checkWrites(t, cl, stop())
			}
		})
	}
}

// checkWrites checks that no write has failed, and that each has taken effect once.
func checkWrites(t *testing.T, cl *client.Client, counts []writeCount) {
	for _, count := range counts {
		if applied := must.In(t).Get(cl.Get(waittest.Context(t), count.key())).Version; count.Failed > 0 || applied != count.Sent {
			t.Errorf("%+v, and %d writes have taken effect", count, applied)
		}
	}
}

// The other nodes close their routes to a node that has left, so its clients must have their replies before that.
func TestStockClientsOfANodeThatLeaves(t *testing.T) {
	c := harness.Start(t, harness.Options{Nodes: 3, Joiners: 1, NatsKV: true})
	cl, leaver := c.Client(), c.Nodes[3]
	js := must.In(t).Get(jetstream.New(connect.NATS(t, c.URLs[0])))
	must.In(t).Get(js.CreateKeyValue(waittest.Context(t), jetstream.KeyValueConfig{Bucket: "b"}))
	leaver.With("--leave-on-stop")
	leaver.Start()
	c.AwaitStatus("the new node to be ready", cl, 3, (*kvpb.StatusResponse).GetReady)
	stop := startStockGo(t, c.URLs[3]+","+c.URLs[0], []nats.Option{nats.DontRandomize()})
	c.Until("each client's first write", func(ctx context.Context) bool {
		return !slices.ContainsFunc(stockSubjects("go"), func(subject string) bool {
			_, err := cl.Get(ctx, writeCount{Subject: subject}.key())
			return err != nil
		})
	})
	leaver.Terminate()
	checkWrites(t, cl, stop())
	must.Equal(t, len(must.In(t).Get(cl.Members(waittest.Context(t))).GetMembers()), 3)
}
