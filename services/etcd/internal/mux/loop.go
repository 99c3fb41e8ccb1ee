package mux

import (
	"context"
	"net"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"
)

// loopBytes is how much of one direction of an in-memory connection is buffered.
const loopBytes = 256 << 10

// Loop is an in-memory connection from the gateway to itself. The Lock and Election services and the JSON API use it.
type Loop struct {
	Listener *bufconn.Listener
	Conn     *grpc.ClientConn
	Client   *clientv3.Client
}

// NewLoop returns a Loop with the server's limits on message sizes.
func NewLoop(receiveBytesMax, sendBytesMax int) (*Loop, error) {
	l := bufconn.Listen(loopBytes)
	conn, err := grpc.NewClient("passthrough:///gateway",
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return l.DialContext(ctx) }),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(sendBytesMax), grpc.MaxCallSendMsgSize(receiveBytesMax)))
	if err != nil {
		return nil, err
	}
	c := clientv3.NewCtxClient(context.Background())
	c.KV = clientv3.NewKVFromKVClient(pb.NewKVClient(conn), c)
	c.Lease = clientv3.NewLeaseFromLeaseClient(pb.NewLeaseClient(conn), c, time.Second)
	c.Watcher = clientv3.NewWatchFromWatchClient(pb.NewWatchClient(conn), c)
	return &Loop{Listener: l, Conn: conn, Client: c}, nil
}

// Close closes the client and its connection.
func (l *Loop) Close() {
	_ = l.Client.Close() // errors only mean that the connection is already closed
	_ = l.Conn.Close()
}
