package tokens

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/nats-io/nats.go"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

// key is the one that users with a token may read and write.
const key = "/shop/config"

// cluster has authentication enabled, and serves all APIs on its first node and a separate gateway.
type cluster struct {
	*harness.Cluster
	t        testing.TB
	issuers  string // the file
	metrics  string
	root     *client.Client
	gateways map[string]*grpc.ClientConn
}

func start(t testing.TB, nodes int, issuers string, users ...string) *cluster {
	t.Helper()
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	c := &cluster{t: t, issuers: must.TempFile(t, "issuers.yaml", issuers), gateways: map[string]*grpc.ClientConn{}}
	ports := harness.FreePorts(t, 2)
	flags := []string{"--issuers-file", c.issuers}
	if nodes == 1 {
		c.metrics = "http://" + ports[1] + "/metrics"
		flags = append(flags, "--metrics-listen", ports[1])
	}
	c.Cluster = harness.Start(t, harness.Options{Nodes: nodes, Gateways: 1, Inside: true, NatsKV: true, OwnUsers: true, NodeFlags: flags})
	changes := []*client.AuthChange{client.AddRole("shop"), client.GrantSpan("shop", client.MayReadWrite, client.Prefix("/shop/"))}
	for _, user := range users {
		changes = append(changes, client.AddUser(&client.Login{Name: user}), client.GrantRole(user, "shop"))
	}
	c.root = c.EnableUsers(changes...)
	c.AwaitPut("a put", c.root, key, []byte("value"))
	harness.Background(t, harness.Command(t, "kvorum-etcd", "--nats", c.URLs[0], "--listen", ports[0], "--secret-file", c.Nodes[0].Flag("--secret-file")))
	for name, address := range map[string]string{"in-node gateway": c.Etcd[0], "separate gateway": ports[0]} {
		conn := must.In(t).Get(grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultCallOptions(grpc.WaitForReady(true))))
		t.Cleanup(func() { _ = conn.Close() })
		c.gateways[name] = conn
	}
	c.awaitGateways()
	return c
}

// awaitGateways waits until the gateways have logged in at the nodes.
func (c *cluster) awaitGateways() {
	for name, conn := range c.gateways {
		c.Until("the "+name, func(ctx context.Context) bool {
			login, err := pb.NewAuthClient(conn).Authenticate(ctx, &pb.AuthenticateRequest{Name: "root", Password: "root"})
			return err == nil && etcdGet(as(ctx, login.Token), conn, key) == nil
		})
	}
}

// as returns a context whose gRPC calls present a token.
func as(ctx context.Context, token string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, "token", token)
}

func etcdGet(ctx context.Context, conn *grpc.ClientConn, key string) error {
	resp, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte(key)})
	if err == nil && len(resp.Kvs) != 1 {
		return errors.New("the key is missing")
	}
	return err
}

// get reads a key with a token in the native API and through both gateways.
func (c *cluster) get(token, key string) map[string]error {
	ctx := waittest.Context(c.t)
	cl, err := client.Connect(ctx, c.URLs[0], client.GivenServersOnly(), client.NATS(nats.Token(token)))
	if err == nil {
		defer cl.Close()
		_, err = cl.Get(ctx, key)
	}
	results := map[string]error{"native": err}
	for name, conn := range c.gateways {
		results[name] = etcdGet(as(ctx, token), conn, key)
	}
	return results
}

func (c *cluster) wantAccess(token string) {
	c.t.Helper()
	for name, err := range c.get(token, key) {
		if err != nil {
			c.t.Errorf("%s: %v", name, err)
		}
	}
}

// awaitKeys waits until the first node has fetched the keys of an issuer.
func (c *cluster) awaitKeys() { c.Nodes[0].AwaitLog("loaded the keys of an issuer") }

// kvorum runs the command line with a token.
func (c *cluster) kvorum(token string, args ...string) string {
	c.t.Helper()
	file := must.TempFile(c.t, "token", "\ufeff"+token+"\r\n")
	return harness.Run(c.t, "kvorum", slices.Concat([]string{"--server", c.URLs[0], "--timeout", "2m", "--token-file", file}, args)...)
}
