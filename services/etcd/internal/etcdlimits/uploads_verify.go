package etcdlimits

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/test/bufconn"

	"github.com/kvorum/kvorum/libs/shared/fair"
)

// testedVersion is the release of grpc-go whose stream this package was reviewed for.
const testedVersion = "1.86.0"

const (
	verifyBytes       = 256 << 10
	verifyWindowBytes = 64 << 10
	// verifyTimeout ends a probe that would never finish.
	verifyTimeout = 30 * time.Second
)

// VerifyUploads returns an error if Uploads does not work with the release of grpc-go that the program was linked with. A user's go.mod
// file can select an untested release. If VerifyUploads fails, Uploads.Apply returns its service unchanged.
var VerifyUploads = sync.OnceValue(func() error {
	if grpc.Version == testedVersion {
		return nil
	}
	if err := probeUploads((*Uploads).apply); err != nil {
		return fmt.Errorf("this program was built with grpc-go %s, but Kvorum was tested with %s: %w", grpc.Version, testedVersion, err)
	}
	return nil
})

// probeUploads sends a large put to a server in memory. It fails unless the put asks for an upload slot before most of its bytes were
// sent, and then arrives whole.
func probeUploads(apply func(*Uploads, *grpc.ServiceDesc) *grpc.ServiceDesc) error {
	var sent atomic.Int64
	var waited atomic.Bool
	limit := &Uploads{
		Turns: fair.NewUploads(4 * verifyBytes), Waiting: fair.NewPool(verifyBytes), WaitingBytesMax: verifyWindowBytes,
		Codec: encoding.GetCodecV2("proto"), MessageBytesMax: 2 * verifyBytes, Failed: func(string, error) {},
		Sender: func(context.Context) fair.Sender {
			waited.Store(sent.Load() < verifyBytes/2)
			return fair.Named("probe")
		},
	}
	l, server := bufconn.Listen(verifyWindowBytes), grpc.NewServer(grpc.StaticStreamWindowSize(verifyWindowBytes))
	server.RegisterService(apply(limit, &pb.KV_ServiceDesc), &probeServer{})
	go server.Serve(l) //nolint:errcheck // the put would fail too
	defer server.Stop()
	conn, err := grpc.NewClient("passthrough:///probe", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			c, err := l.DialContext(ctx)
			return countedConn{c, &sent}, err
		}))
	if err != nil {
		return err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(context.Background(), verifyTimeout)
	defer cancel()
	_, err = pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Value: make([]byte, verifyBytes)})
	if !waited.Load() {
		return cmp.Or(err, errors.New("a request is read before it gets its turn"))
	}
	return err
}

type probeServer struct{ pb.UnimplementedKVServer }

func (*probeServer) Put(_ context.Context, r *pb.PutRequest) (*pb.PutResponse, error) {
	if len(r.Value) != verifyBytes {
		return nil, errors.New("a request arrives incomplete")
	}
	return &pb.PutResponse{}, nil
}

type countedConn struct {
	net.Conn
	sent *atomic.Int64
}

func (c countedConn) Write(p []byte) (int, error) {
	c.sent.Add(int64(len(p)))
	return c.Conn.Write(p)
}
