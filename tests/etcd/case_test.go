package etcd

import (
	"context"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
)

// patience is how long a case waits for an answer. Nothing that a test expects
// takes so long.
const patience = time.Minute

// caseMax is how long a case takes at most, whatever it waits for.
const caseMax = 3 * time.Minute

// testCase is something to do on both servers.
type testCase struct {
	name     string
	script   string
	do       func(*run)   // after the script
	together bool         // with others: the store is not emptied, and which revisions there are is not compared
	replay   string       // the command that does a random case again
	differs  []difference // what Kvorum answers otherwise on purpose
	ends     bool         // with the last of these, for the rest needs what Kvorum does not have

	keysHaveLeases bool // see exchangeWithLeases
}

// step is one thing that a case did, and what came of it.
type step struct {
	ask, answer string
}

// difference is of the first step that begins with ask and that no difference
// before it means.
type difference struct{ ask, reason, etcd, kvorum string }

// eitherOr stands between answers of which each may come.
const eitherOr = "\nor\n"

// run is a case on one server.
type run struct {
	*server
	ctx, anonymous context.Context // with the metadata of the case, and without
	normal         normal
	steps          []step
	watches        *stream // the case's, once it has one
	waiting        []background
	observes       chan proto.Message // of an election
	keysHaveLeases bool
}

// runCase does a case on one server. An error is the suite's.
func runCase(ctx context.Context, s *server, c testCase) (r *run, err error) {
	ctx, cancel := context.WithTimeout(ctx, caseMax)
	defer cancel()
	r = &run{server: s, ctx: ctx, anonymous: ctx, keysHaveLeases: c.keysHaveLeases, normal: normal{ids: map[uint64]int{}, order: map[int64]int{}}}
	defer func() {
		switch e := recover().(type) {
		case nil:
		case flaw:
			err = fmt.Errorf("%s: %w", s.name, e)
		default:
			panic(e)
		}
	}()
	if c.together {
		r.normal.base = hidden
	} else {
		r.restoreLeader()
		if err := r.clear(); err != nil {
			return r, fmt.Errorf("%s cannot be cleared: %w", s.name, err)
		}
	}
	r.do(c.script)
	if c.do != nil {
		c.do(r)
	}
	return r, nil
}

// flaw is a mistake in a case, by which it ends.
type flaw struct{ error }

func flawf(format string, args ...any) flaw { return flaw{fmt.Errorf(format, args...)} }

// restoreLeader makes the member of etcd that answers the cases the leader again. On a busy machine,
// etcd may have elected another one since findLeader.
func (r *run) restoreLeader() {
	if !r.real {
		return
	}
	var status *pb.StatusResponse
	var err error
	until(func() bool {
		status, err = pb.NewMaintenanceClient(r.conn).Status(r.ctx, &pb.StatusRequest{})
		return err != nil || status.Leader != 0
	})
	if err != nil {
		panic(flawf("asking for the leader: %w", err))
	}
	if status.Leader != status.Header.MemberId {
		r.moveBack(status.Leader, status.Header.MemberId)
	}
}

// clear empties the store, so that cases need not know of each other.
func (r *run) clear() error {
	leases := pb.NewLeaseClient(r.conn)
	list, err := leases.LeaseLeases(r.ctx, &pb.LeaseLeasesRequest{})
	if err != nil {
		return err
	}
	for _, l := range list.Leases {
		if _, err := leases.LeaseRevoke(r.ctx, &pb.LeaseRevokeRequest{ID: l.ID}); err != nil {
			return err
		}
	}
	if _, err := pb.NewKVClient(r.conn).DeleteRange(r.ctx, &pb.DeleteRangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}); err != nil {
		return err
	}
	r.normal.base = r.present()
	return nil
}

// present is the store's revision.
func (r *run) present() int64 {
	resp, err := pb.NewKVClient(r.conn).Range(r.ctx, &pb.RangeRequest{Key: []byte{0}, CountOnly: true})
	if err != nil {
		panic(flawf("the present revision: %w", err))
	}
	return resp.Header.Revision
}

// record notes a step.
func (r *run) record(ask, answer string) {
	r.steps = append(r.steps, step{short(ask), answer})
}

// short is enough of a call to know it by.
func short(ask string) string {
	if len(ask) > 1000 {
		return ask[:1000] + "..."
	}
	return ask
}

// with adds metadata to all calls that follow.
func (r *run) with(pairs ...string) { r.ctx = metadata.AppendToOutgoingContext(r.ctx, pairs...) }
