package etcd

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/nats-io/nats.go"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/etcd/internal/testkit"
)

// fakeNodes are three nodes that say of themselves what a test wants, and have no
// keys.
type fakeNodes struct {
	url   string
	users *fakeUsers

	mu   sync.Mutex
	all  []*kvpb.StatusResponse
	asks int // for a status
	// statusSubjects are those of these requests.
	statusSubjects map[string]bool
	// defragmented are the nodes that were asked for disk space.
	defragmented []string
	// refuse answers changes of the members instead; meanwhile it may make another one.
	refuse       func([]*kvpb.StatusResponse) *kvpb.Error
	staysLearner bool // as the last member was added
}

// newFakeNodes starts nodes with the ids 11, 12 and 13, of which the second leads.
func newFakeNodes(t *testing.T) *fakeNodes {
	t.Helper()
	url, nc := testkit.Bus(t)
	f := &fakeNodes{url: url, statusSubjects: map[string]bool{}, users: &fakeUsers{state: auth.NewState()}}
	for i, name := range []string{"node-1", "node-2", "node-3"} {
		f.all = append(f.all, &kvpb.StatusResponse{Node: name, NodeId: uint64(11 + i), ClusterId: 5, Term: 3, Revision: 42,
			CommitIndex: 101, AppliedIndex: 100, StateBytes: 1000, FreeBytes: 500, Ready: true, State: api.StateWhole})
	}
	f.lead("node-2")
	for subject, answer := range map[string]func(*nats.Msg) proto.Message{
		api.SubjectStatus: f.status, api.SubjectStatus + ".*": f.status, api.SubjectRange: f.read, api.SubjectMoveLeader: f.move, api.SubjectDefragment + "*": f.defragment,
		api.SubjectMemberList: f.list, api.SubjectMemberAdd: f.add, api.SubjectMemberRemove: f.remove,
		api.SubjectMemberPromote: f.promote, api.SubjectMemberUpdate: f.update,
		api.SubjectAuthStatus: f.users.status, api.SubjectAuthChange: f.users.change, api.SubjectAuthList: f.users.list, api.SubjectLogin: f.users.login,
	} {
		if _, err := nc.Subscribe(subject, func(m *nats.Msg) {
			if refusal := f.users.authorize(m); refusal != nil {
				respond(t, m, refusal)
				return
			}
			respond(t, m, answer(m))
		}); err != nil {
			t.Fatal(err)
		}
	}
	if err := nc.Flush(); err != nil {
		t.Fatal(err)
	}
	return f
}

func respond(t *testing.T, m *nats.Msg, answer proto.Message) {
	if failed, ok := answer.(*kvpb.Error); ok {
		e := api.Errorf(api.Kind(failed.Kind), "%s", failed.Message)
		_ = m.RespondMsg(&nats.Msg{Header: e.Header(), Data: e.Body()})
		return
	}
	body, err := proto.Marshal(answer)
	if err != nil {
		t.Error(err)
	}
	_ = m.RespondMsg(&nats.Msg{Data: body, Header: nats.Header{api.HeaderNode: {"node-1"}, api.HeaderTerm: {"3"}, api.HeaderRevision: {"42"}}})
}

// status answers for the node that is asked, else for the first.
func (f *fakeNodes) status(m *nats.Msg) proto.Message {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.asks++
	f.statusSubjects[m.Subject] = true
	for _, n := range f.all {
		if strings.HasSuffix(m.Subject, "."+n.Node) {
			return proto.Clone(n)
		}
	}
	return proto.Clone(f.all[0])
}

// read finds nothing, and fails where it needs a leader and there is none.
func (f *fakeNodes) read(m *nats.Msg) proto.Message {
	f.mu.Lock()
	defer f.mu.Unlock()
	req := new(kvpb.RangeRequest)
	if err := proto.Unmarshal(m.Data, req); err != nil {
		return &kvpb.Error{Kind: string(api.KindInternal), Message: err.Error()}
	}
	if f.all[0].Leader == "" && !req.Serializable {
		return &kvpb.Error{Kind: string(api.KindInternal), Message: "no quorum"} // a kind that is not asked again
	}
	return &kvpb.RangeResponse{Revision: 42}
}

// defragment is done at once.
func (f *fakeNodes) defragment(m *nats.Msg) proto.Message {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.defragmented = append(f.defragmented, strings.TrimPrefix(m.Subject, api.SubjectDefragment))
	return &kvpb.DefragmentResponse{}
}

func (f *fakeNodes) move(m *nats.Msg) proto.Message {
	req := new(kvpb.MoveLeaderRequest)
	if err := proto.Unmarshal(m.Data, req); err != nil {
		return &kvpb.Error{Kind: string(api.KindInternal), Message: err.Error()}
	}
	f.lead(req.To)
	return &kvpb.MoveLeaderResponse{Leader: req.To}
}

// lead makes a node the leader that all know; "" none.
func (f *fakeNodes) lead(name string) {
	f.change(func(all []*kvpb.StatusResponse) {
		for _, n := range all {
			n.Leader, n.Members = name, nil
			for _, m := range all {
				n.Members = append(n.Members, &kvpb.Member{Name: m.Node, Id: m.NodeId,
					PeerAddress: m.Node + ":7222", Reachable: true, Leader: m.Node == name})
			}
		}
	})
}

func (f *fakeNodes) change(how func([]*kvpb.StatusResponse)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	how(f.all)
}

// testGateway is a gateway with a connection and a client to it.
type testGateway struct {
	address string
	conn    *grpc.ClientConn
	client  *clientv3.Client
	stop    func() // it, and wait for that
}

func startGateway(t *testing.T, nats string) *testGateway {
	t.Helper()
	return startGatewayWith(t, Config{NATS: nats})
}

func startGatewayWith(t *testing.T, cfg Config) *testGateway {
	t.Helper()
	cfg.ProgressInterval, cfg.Logger = defaultProgressInterval, slog.New(slog.DiscardHandler)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	cfg.Listen = l.Addr().String()
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() {
		ended <- serve(ctx, cfg, l)
	}()
	g := &testGateway{address: l.Addr().String()}
	g.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("the gateway ended with %v", err)
		}
	})
	t.Cleanup(g.stop)
	if g.conn, err = grpc.NewClient("passthrough:///"+g.address, grpc.WithTransportCredentials(insecure.NewCredentials())); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { g.conn.Close() })
	if g.client, err = clientv3.New(clientv3.Config{Endpoints: []string{"http://" + g.address}}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { g.client.Close() })
	return g
}

var testContext = waittest.Context

func (f *fakeNodes) asked() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.asks
}
