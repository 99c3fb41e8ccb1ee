package etcd

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

// Clients that ask for everything and take nothing cost a bounded amount of memory,
// and others notice nothing of them, even if the node speaks etcd's API itself.
func TestFlood(t *testing.T) {
	const (
		connections, streams = 10, 100 // on each of them
		events, valueBytes   = 300, 100 << 10
		residentMax          = 2 << 30 // unbounded it would be 1000 times 30 MB
	)
	c := harness.Start(t, harness.Options{Nodes: 1, Gateways: 1, Inside: true})
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
	defer cancel()
	good, err := clientv3.New(clientv3.Config{Endpoints: c.Etcd, DialTimeout: 3 * time.Minute})
	must.OK(t, err)
	defer good.Close()
	first, err := good.Put(ctx, "/flood/ready", "")
	must.OK(t, err)
	everything := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{
		Key: []byte{0}, RangeEnd: []byte{0}, StartRevision: first.Header.Revision, PrevKv: true}}}
	for range connections {
		conn, err := grpc.NewClient(c.Etcd[0], grpc.WithTransportCredentials(insecure.NewCredentials()))
		must.OK(t, err)
		defer conn.Close()
		for i := range streams {
			s, err := pb.NewWatchClient(conn).Watch(ctx)
			must.OK(t, err)
			must.OK(t, s.Send(everything))
			if i == 0 { // one that goes on asking, for as long as it is heard
				go func() {
					for s.Send(everything) == nil {
					}
				}()
			}
		}
		_, err = pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte("/flood/large"), Value: make([]byte, 5<<20)})
		if status.Code(err) != codes.ResourceExhausted {
			t.Errorf("a message of 5 MiB: %v", err)
		}
	}
	watch := good.Watch(ctx, "/flood/", clientv3.WithPrefix(), clientv3.WithRev(first.Header.Revision+1))
	written := make(chan struct{})
	go func() {
		defer close(written)
		value := strings.Repeat("v", valueBytes)
		for i := range events {
			if _, err := good.Put(ctx, fmt.Sprintf("/flood/%d", i%10), value); err != nil {
				t.Errorf("a put beside the flood: %v", err)
				cancel()
				return
			}
		}
	}()
	for seen := 0; seen < events; {
		r, ok := <-watch
		if !ok || r.Err() != nil {
			t.Fatalf("the watch beside the flood ended after %d events: %v", seen, r.Err())
		}
		seen += len(r.Events)
	}
	<-written // the last event can precede the reply
	resident := c.Gateways[0].ResidentBytes()
	t.Logf("the gateway takes %d MiB", resident>>20)
	if resident > residentMax {
		t.Errorf("the gateway takes %d MiB", resident>>20)
	}
}
