package etcd

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/nats-io/nats.go"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/etcd/internal/testkit"
)

// What comes while a request is under way shares the next, and what is too much
// for one request goes with another.
func TestRenewalsShareRequests(t *testing.T) {
	requests, answered := make(chan []int64), make(chan bool)
	r := &renewer{send: func(ids []int64) ([]*kvpb.LeaseState, *pb.ResponseHeader, error) {
		requests <- ids
		<-answered
		return make([]*kvpb.LeaseState, len(ids)), nil, nil
	}}
	join := func(id int64) ticket {
		t.Helper()
		place, err := r.join(id)
		if err != nil {
			t.Fatal(err)
		}
		return place
	}
	first := join(1)
	if ids := <-requests; len(ids) != 1 {
		t.Errorf("the first renewal waited for others: %v", ids)
	}
	const more = api.MaxKeepAliveIDs + 5
	var last ticket
	for id := range int64(more) {
		last = join(id)
	}
	for _, want := range []int{api.MaxKeepAliveIDs, 5} {
		answered <- true
		if ids := <-requests; len(ids) != want {
			t.Errorf("%d leases in a request, want %d", len(ids), want)
		}
	}
	<-first.of.done
	select {
	case <-last.of.done:
		t.Error("done before the answer")
	default:
	}
	// While nothing is answered there is room for so many, and no more.
	for id := range int64(renewalsWaitingMax * api.MaxKeepAliveIDs) {
		join(id)
	}
	if _, err := r.join(1); api.KindOf(err) != api.KindOverloaded {
		t.Errorf("one more than fits: %v", err)
	}
	answered <- true
	<-last.of.done
	if last.place != 4 || len(last.of.states) != 5 {
		t.Errorf("place %d of %d", last.place, len(last.of.states))
	}
}

func TestBlockedLeaseDoesNotHoldUpOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := renewers{send: func(_ string, ids []int64) ([]*kvpb.LeaseState, *pb.ResponseHeader, error) {
			if slices.Contains(ids, 1) {
				<-t.Context().Done()
			}
			return []*kvpb.LeaseState{{Id: ids[0], TtlMillis: 5000}}, nil, nil
		}}
		r, done := all.open("")
		defer done()
		_, err := r.join(1)
		must.OK(t, err)
		for id := int64(2); id < 2*renewAloneMax; id++ {
			behind, err := r.join(id)
			must.OK(t, err)
			if resp, err := r.renewed(t.Context(), behind); err != nil || resp.ID != id || resp.TTL != 5 {
				t.Fatalf("lease %d: %v, %v", id, resp, err)
			}
		}
	})
}

// For a lease that is being ended the answer comes when it is gone.
func TestRenewalOfEndingLease(t *testing.T) {
	var asked atomic.Int64
	st := fakeStore(t, testkit.Answers{api.SubjectLeaseKeepAlive: func(m *nats.Msg) *nats.Msg {
		req := new(kvpb.LeaseKeepAliveRequest)
		if err := proto.Unmarshal(m.Data, req); err != nil {
			t.Error(err)
		}
		kind := api.KindUnavailable
		if asked.Add(1) == 3 {
			kind = api.KindLeaseNotFound
		}
		return testkit.Answer(t, &kvpb.LeaseKeepAliveResponse{Leases: []*kvpb.LeaseState{{Id: req.Ids[0], Error: string(kind)}}})
	}})
	s := newLeaseServer(st, nil)
	renewer, done := s.renewers.open("")
	defer done()
	place, err := renewer.join(7)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := renewer.renewed(t.Context(), place)
	if err != nil || resp.ID != 7 || resp.TTL != 0 || asked.Load() != 3 {
		t.Errorf("%v %v after %d requests", resp, err, asked.Load())
	}
}

// One lease that its user may not renew does not end the others that share its request.
func TestDeniedRenewal(t *testing.T) {
	st := fakeStore(t, testkit.Answers{api.SubjectLeaseKeepAlive: func(m *nats.Msg) *nats.Msg {
		req := new(kvpb.LeaseKeepAliveRequest)
		if err := proto.Unmarshal(m.Data, req); err != nil {
			t.Error(err)
		}
		if m.Header.Get(api.HeaderToken) != "ann's" || slices.Contains(req.Ids, 8) {
			return testkit.Refusal(api.KindPermissionDenied)
		}
		resp := &kvpb.LeaseKeepAliveResponse{}
		for _, id := range req.Ids {
			resp.Leases = append(resp.Leases, &kvpb.LeaseState{Id: id})
		}
		return testkit.Answer(t, resp)
	}})
	states, header, err := newLeaseServer(st, nil).renew("ann's", []int64{5, 6, 7, 8})
	if err != nil || len(states) != 4 || header == nil {
		t.Fatal(states, header, err)
	}
	for i, s := range states {
		if s.Id != int64(5+i) || (s.Error != "") != (s.Id == 8) {
			t.Errorf("%v", s)
		}
	}
}

// A leader that applies a large delete renews leases at an older revision than a follower may have returned.
func TestRenewalDoesNotLowerTheRevision(t *testing.T) {
	st := fakeStore(t, testkit.Answers{api.SubjectLeaseKeepAlive: func(*nats.Msg) *nats.Msg {
		return testkit.Answer(t, &kvpb.LeaseKeepAliveResponse{Leases: []*kvpb.LeaseState{{Id: 7}}})
	}})
	const seen = 1000
	st.HeaderAt(seen)
	if _, header, err := newLeaseServer(st, nil).renew("", []int64{7}); err != nil || header.Revision != seen {
		t.Errorf("%v, %v, want revision %d", header, err, seen)
	}
}
