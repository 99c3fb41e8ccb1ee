package purge

import (
	"context"
	"fmt"
	"io"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
)

func etcd() surface {
	s := surface{
		probes: map[string]probe{
			"Range": func(r *reader) string {
				return fmt.Sprint(r.kv().Range(r.ctx, r.etcdRange()))
			},
			"RangeStream": func(r *reader) string {
				return first(r.kv().RangeStream(r.ctx, r.etcdRange()))
			},
			"Txn": func(r *reader) string {
				read := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: r.etcdRange()}}
				return fmt.Sprint(r.kv().Txn(r.ctx, &pb.TxnRequest{Success: []*pb.RequestOp{read}}))
			},
			"Watch":    func(r *reader) string { return r.watchFrom(r.written) },
			"Snapshot": (*reader).snapshot,
			"Leader": func(r *reader) string {
				return fmt.Sprint(r.elections().Leader(r.ctx, &v3electionpb.LeaderRequest{Name: []byte(election)}))
			},
			"Observe": func(r *reader) string {
				return first(r.elections().Observe(r.ctx, &v3electionpb.LeaderRequest{Name: []byte(election)}))
			},
		},
		// Put and DeleteRange return only current values.
		valueless: `Put DeleteRange Compact Campaign Proclaim Resign
			LeaseGrant LeaseRevoke LeaseKeepAlive LeaseTimeToLive LeaseLeases
			Alarm Status Defragment Hash HashKV MoveLeader Downgrade`,
	}
	// The services for users, members and locks have no messages with values.
	for _, service := range []grpc.ServiceDesc{
		pb.KV_ServiceDesc, pb.Watch_ServiceDesc, pb.Lease_ServiceDesc, pb.Maintenance_ServiceDesc, v3electionpb.Election_ServiceDesc,
	} {
		for _, method := range service.Methods {
			s.operations = append(s.operations, method.MethodName)
		}
		for _, stream := range service.Streams {
			s.operations = append(s.operations, stream.StreamName)
		}
	}
	return s
}

func (r *reader) kv() pb.KVClient { return pb.NewKVClient(r.etcd.ActiveConnection()) }

func (r *reader) elections() v3electionpb.ElectionClient {
	return v3electionpb.NewElectionClient(r.etcd.ActiveConnection())
}

func (r *reader) etcdRange() *pb.RangeRequest {
	return &pb.RangeRequest{Key: []byte(key), Revision: r.written, Serializable: true}
}

// first returns the first message of a stream.
func first[T any](stream grpc.ServerStreamingClient[T], err error) string {
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(stream.Recv())
}

func (r *reader) watchFrom(revision int64) string {
	ctx, cancel := context.WithCancel(r.ctx)
	defer cancel()
	values := ""
	for _, e := range (<-r.etcd.Watch(ctx, key, clientv3.WithRev(revision), clientv3.WithPrevKV())).Events {
		values += string(e.Kv.GetValue()) + string(e.PrevKv.GetValue())
	}
	return values
}

func (r *reader) snapshot() string {
	response, err := r.etcd.SnapshotWithVersion(r.ctx)
	if err != nil {
		return err.Error()
	}
	defer response.Snapshot.Close()
	database, err := io.ReadAll(response.Snapshot)
	return fmt.Sprint(string(database), err)
}
