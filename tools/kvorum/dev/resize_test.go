package dev

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// describeNodes has the names of the nodes that are started, of those that are to leave with
// a minus, and of the founders as they are told.
func describeNodes(l *layout) string {
	var names, founders []string
	for _, ch := range l.nodeChildren("kvorum-node", "info") {
		if ch.leaving {
			ch.name = "-" + ch.name
		}
		names = append(names, strings.ReplaceAll(ch.name, "node-", ""))
		founders = nil
		for peer := range strings.SplitSeq(ch.argv[slices.Index(ch.argv, "--peers")+1], ",") {
			founders = append(founders, strings.TrimPrefix(strings.Split(peer, "=")[0], "node-"))
		}
	}
	return strings.Join(names, " ") + " of " + strings.Join(founders, " ")
}

// The folder of a dev that knew one number of nodes only, and what becomes of it.
func TestResize(t *testing.T) {
	dir := t.TempDir()
	must.OK(t, os.WriteFile(filepath.Join(dir, savedFile), []byte(`{"nodes":[{"peer":1,"route":2},{"peer":3,"route":4},{"peer":5,"route":6}]}`), 0o600))
	for i, tt := range []struct {
		nodes int
		left  []int // whose folders are gone before
		want  string
	}{
		{0, nil, "1 2 3 of 1 2 3"},
		{5, nil, "1 2 3 4 5 of 1 2 3"},
		{0, nil, "1 2 3 4 5 of 1 2 3"},
		{2, nil, "1 2 -3 -4 -5 of 1 2 3"},
		{0, []int{5}, "1 2 -3 -4 of 1 2 3"},
		{4, nil, "node-3 has not left the cluster yet: first run kvorum dev without --nodes until it is ready"},
		{4, []int{3, 4}, "1 2 3 4 of 1 2 3"},
	} {
		for _, n := range tt.left {
			must.OK(t, os.Remove(filepath.Join(dir, name(n-1))))
		}
		l, unlock, err := openLayout(options{dataDir: dir, nodes: tt.nodes})
		var got string
		if err != nil {
			got = err.Error()
		} else {
			got = describeNodes(l)
			unlock()
		}
		if got != tt.want {
			t.Errorf("step %d, --nodes %d: %s, want %s", i, tt.nodes, got, tt.want)
		}
	}
}

// fakeMembers is a cluster that warns, and that removes whoever is not called as in keeps.
// Of node-4, it does not say so.
func fakeMembers(t *testing.T, keeps string) (port int, asked chan string) {
	s, err := server.NewServer(&server.Options{Host: "127.0.0.1", Port: server.RANDOM_PORT, NoLog: true, NoSigs: true})
	must.OK(t, err)
	s.Start()
	t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
	if !s.ReadyForConnections(2 * time.Minute) {
		t.Fatal("the NATS server does not start")
	}
	nc, err := nats.Connect(s.ClientURL())
	must.OK(t, err)
	t.Cleanup(nc.Close)
	asked = make(chan string, 10)
	_, err = nc.Subscribe("kv.cluster.*", func(m *nats.Msg) {
		var req kvpb.MemberRemoveRequest
		data, _ := proto.Marshal(&kvpb.MembersResponse{Warning: "an even number"})
		reply := &nats.Msg{Subject: m.Reply, Data: data}
		if m.Subject == api.SubjectMemberRemove && proto.Unmarshal(m.Data, &req) == nil {
			asked <- req.GetName()
			e := api.Errorf(api.KindTimeout, "unknown")
			if req.GetName() == keeps {
				e = api.Errorf(api.KindBadRequest, "no quorum")
			}
			if req.GetName() == keeps || req.GetName() == "node-4" {
				reply.Header, reply.Data = nats.Header(e.Header()), e.Body()
			}
		}
		_ = nc.PublishMsg(reply)
	})
	if err != nil || nc.Flush() != nil {
		t.Fatal("no subscription", err)
	}
	return s.Addr().(*net.TCPAddr).Port, asked
}

func TestSettle(t *testing.T) {
	for _, tt := range []struct{ keeps, err, stderr, nodes string }{
		{"", "", "kvorum dev: an even number\n", "1 2 of 1 2 3 4"},
		{"node-3", "cannot remove node-3: bad_request: no quorum", "", "1 2 3 of 1 2 3 4"},
	} {
		port, asked := fakeMembers(t, tt.keeps)
		dir := t.TempDir()
		l := open(t, options{dataDir: dir, nodes: 3})
		l.ports = append(l.ports, nodePorts{})
		for _, l.former = range []int{0, 2} {
			must.OK(t, l.save())
		}
		l.ports[0].client, l.ports[1].client = port, port
		var stderr strings.Builder
		err := l.settle(context.Background(), &stderr)
		if got := errorText(err); got != tt.err || stderr.String() != tt.stderr {
			t.Errorf("%q, stderr %q; want %q, %q", got, &stderr, tt.err, tt.stderr)
		}
		var removed []string
		for len(asked) > 0 {
			removed = append(removed, <-asked)
		}
		if !slices.Equal(removed, []string{"node-4", "node-3"}) {
			t.Errorf("removed %v", removed)
		}
		if got, next := describeNodes(l), describeNodes(open(t, options{dataDir: dir})); got != tt.nodes || next != tt.nodes {
			t.Errorf("%s go on, and at the next start %s; want %s", got, next, tt.nodes)
		}
	}
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// The nodes change while the cluster runs: one that is new is started, one that leaves may
// end, and whoever runs goes on.
func TestClusterChanges(t *testing.T) {
	c, stdout, stderr := fake(t, polite, "trap 'exit 1' TERM; "+polite[strings.LastIndex(polite, "echo "):])
	first, leaving := c.children[0], c.children[1]
	var pid int // of the one that goes on
	joining := &child{name: name(2), node: true, dir: first.dir, argv: []string{"sh", "-c", polite}}
	ctx, cancel := context.WithCancel(context.Background())
	c.look = func() {
		if ctx.Err() != nil {
			return // once is enough
		}
		again := func(ch *child, leaving bool) *child {
			return &child{name: ch.name, node: true, leaving: leaving, dir: ch.dir, argv: []string{"false"}}
		}
		c.renew([]*child{again(first, false), again(leaving, true), joining})
		err := c.begin(ctx, func(context.Context) error {
			if first.process.Pid() != pid {
				t.Error("the node that runs was started again")
			}
			leaving.process.Signal(syscall.SIGTERM)
			waitLog(t, first, joining)
			for deadline := time.Now().Add(2 * time.Minute); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
				if !exists(leaving.pidFile()) {
					return nil
				}
			}
			return errors.New("the node that left is not seen to have ended")
		})
		if err != nil {
			t.Error(err)
		}
		cancel()
	}
	err := c.run(ctx, func() string { return "" }, func(context.Context) error {
		waitLog(t, first, leaving)
		pid = first.process.Pid()
		return nil
	})
	if err != nil || stdout.String() != "ready\n" || stderr.String() != "" || !slices.Equal(c.children, []*child{first, leaving, joining}) {
		t.Errorf("%v, stdout %q, stderr %q, children %v", err, stdout, stderr, c.children)
	}
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
