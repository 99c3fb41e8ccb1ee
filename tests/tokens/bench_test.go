package tokens

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/kvorum/kvorum/internal/testkit/issuertest"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// podTokenBytes is a little above the length of a token that is bound to a pod.
const podTokenBytes = 1200

// BenchmarkGet reports the time of one linearizable get with each kind of login, and their ratio. The two
// take turns, so that other load on the machine affects both alike.
func BenchmarkGet(b *testing.B) {
	a := issuertest.Start(b)
	c := start(b, 1, a.Entry("a"), "a:web")
	c.awaitKeys()
	ctx, token := b.Context(), padded(a, podTokenBytes)
	must.In(b).Get(c.root.ChangeUsers(ctx, harness.User("web", "secret", "shop")...))

	native := func(login nats.Option) func() error {
		cl := connect.Client(b, c.URLs[0], client.NATS(login))
		return func() error { return must.Err(cl.Get(ctx, key)) }
	}
	compare(b, "native", native(nats.UserInfo("web", "secret")), native(nats.Token(token)))
	for _, name := range []string{"in-node gateway", "separate gateway"} {
		etcd := func(token string) func() error {
			conn := must.In(b).Get(grpc.NewClient(c.gateways[name].Target(), grpc.WithTransportCredentials(insecure.NewCredentials())))
			b.Cleanup(func() { _ = conn.Close() })
			ctx := as(ctx, token)
			return func() error { return etcdGet(ctx, conn, key) }
		}
		login := must.In(b).Get(pb.NewAuthClient(c.gateways[name]).Authenticate(ctx, &pb.AuthenticateRequest{Name: "web", Password: "secret"}))
		compare(b, name, etcd(login.Token), etcd(token))
	}
}

func compare(b *testing.B, name string, password, token func() error) {
	b.Run(name, func(b *testing.B) {
		must.OK(b, password())
		must.OK(b, token())
		gets, took := [2]func() error{password, token}, [2]time.Duration{}
		for n := 0; b.Loop(); n++ {
			for _, i := range [2]int{n % 2, 1 - n%2} {
				began := time.Now()
				must.OK(b, gets[i]())
				took[i] += time.Since(began)
			}
		}
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(float64(took[0].Nanoseconds())/float64(b.N), "password-ns/get")
		b.ReportMetric(float64(took[1].Nanoseconds())/float64(b.N), "token-ns/get")
		b.ReportMetric(float64(took[1])/float64(took[0]), "token/password")
	})
}
