package etcd

import (
	"context"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/metadata"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
)

// A write counts as pending until it is answered, and as failed if nobody knows what
// became of it.
func TestProposals(t *testing.T) {
	g := startGateway(t, newFakeNodes(t).url)
	tells := func(lines ...string) {
		t.Helper()
		waittest.Until(t, strings.Join(lines, ", "), func() bool {
			text := metricsOf(t, g)
			return !slices.ContainsFunc(lines, func(l string) bool { return !strings.Contains(text, "\netcd_server_proposals_"+l+"\n") })
		})
	}
	tells("pending 0", "failed_total 0")
	ctx, cancel := context.WithCancel(testContext(t))
	done := make(chan error)
	go func() {
		_, err := g.client.Put(ctx, "a", "") // which these nodes do not answer
		done <- err
	}()
	tells("pending 1", "failed_total 0")
	cancel()
	if err := <-done; err == nil {
		t.Error("the put was answered")
	}
	tells("pending 0", "failed_total 1")
}

func TestProposes(t *testing.T) {
	put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{}}}
	read := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{}}}
	if !proposes(&pb.TxnRequest{Failure: []*pb.RequestOp{put}}) || proposes(&pb.TxnRequest{Success: []*pb.RequestOp{read}}) || proposes(&pb.RangeRequest{}) {
		t.Error("what writes goes through the log, and nothing else")
	}
}

// Clients are counted by the version that they speak, but make no metrics of their own.
func TestClientVersions(t *testing.T) {
	g := startGateway(t, newFakeNodes(t).url)
	for _, version := range []string{"3.4", "3.4", "nonsense", "3.4.1"} {
		ctx := metadata.AppendToOutgoingContext(testContext(t), rpctypes.MetadataClientAPIVersionKey, version)
		must.OK(t, must.Err(pb.NewClusterClient(g.conn).MemberList(ctx, &pb.MemberListRequest{})))
	}
	text := metricsOf(t, g)
	for _, line := range []string{`"3.4",type="unary"} 2`, `"unknown",type="unary"} 2`} {
		if !strings.Contains(text, "\netcd_server_client_requests_total{client_api_version="+line+"\n") {
			t.Errorf("no line with %s", line)
		}
	}
}
