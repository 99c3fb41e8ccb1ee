package etcd

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/kvorum/kvorum/services/etcd/internal/convert"
)

// proposes reports whether a request of the KV or Lease service needs an entry in the Raft log.
func proposes(req any) bool {
	switch r := req.(type) {
	case *pb.PutRequest, *pb.DeleteRangeRequest, *pb.CompactionRequest, *pb.LeaseGrantRequest, *pb.LeaseRevokeRequest:
		return true
	case *pb.TxnRequest:
		return !convert.ReadOnly(r)
	}
	return false
}

// proposed updates the proposal metrics when a write ends. A proposal counts as failed if it is not known to be in the log. A
// write that the state machine refused is in the log, so it does not count as failed.
func (m *metrics) proposed(err error) {
	m.pending.Dec()
	switch status.Code(err) {
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled:
		m.failed.Inc()
	}
}
