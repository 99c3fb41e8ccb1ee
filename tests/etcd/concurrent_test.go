package etcd

import (
	"cmp"
	"slices"
	"sync"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/kvorum/kvorum/tests/testseed"
)

const (
	concurrentClients = 12
	callsPerClient    = 40
)

// concurrentCall is a transaction that one of several clients has sent.
type concurrentCall struct {
	step
	revision int64 // of the response; 0 if the transaction was refused
	wrote    bool  // it made that revision
}

// testConcurrentClients has clients send random transactions to the gateway at the same time. Their responses say
// in which order they took effect. etcd then gets them one by one in that order, and must give the same
// responses, the same events and the same history.
func testConcurrentClients(t *testing.T, servers [2]*server) {
	seeds := testseed.New(t)
	const (
		before = "LeaseGrant TTL:600 ID:7\n" + `watch key:"a" range_end:"z" prev_kv:true`
		after  = "events\n" + `watch key:"a" range_end:"z" start_revision:@1 prev_kv:true` + "\nevents\nLeaseTimeToLive ID:7 keys:true"
	)
	var calls []concurrentCall
	got, err := runCase(t.Context(), servers[1], testCase{script: before, do: func(r *run) {
		calls = runClients(r, seeds.Uint64())
		for _, call := range calls {
			r.steps = append(r.steps, call.step)
		}
		r.do(after)
	}})
	if err != nil {
		t.Fatal(err)
	}
	want, err := runCase(t.Context(), servers[0], testCase{script: before, do: func(r *run) {
		for _, call := range calls {
			r.do(call.ask)
		}
		r.do(after)
	}})
	if err != nil {
		t.Fatal(err)
	}
	for i := range min(len(want.steps), len(got.steps)) {
		difference := judge(want.steps[i], got.steps[i], nil, servers)
		if difference != "" {
			t.Fatalf("step %d: %s\n%s", i, got.steps[i].ask, difference)
		}
	}
	if len(want.steps) != len(got.steps) {
		t.Errorf("%d steps on %s, %d on %s", len(want.steps), servers[0].name, len(got.steps), servers[1].name)
	}
}

// runClients returns the calls of all clients in the order in which they took effect.
func runClients(r *run, seed uint64) []concurrentCall {
	byClient := make([][]concurrentCall, concurrentClients)
	var clients sync.WaitGroup
	for i := range byClient {
		clients.Go(func() {
			own := &run{server: r.server, ctx: r.ctx, normal: normal{base: r.normal.base}}
			g := newGenerator(own, seed+uint64(i))
			for range callsPerClient {
				line := "Txn " + g.nestedTxn(nestedDepth)
				resp, _ := own.do(line).(*pb.TxnResponse)
				answer := own.steps[len(own.steps)-1].answer
				byClient[i] = append(byClient[i], concurrentCall{step{line, answer}, resp.GetHeader().GetRevision(), wrote(resp)})
			}
		})
	}
	clients.Wait()
	calls := slices.Concat(byClient...)
	// The transaction that made a revision precedes those that only read it.
	place := func(c concurrentCall) int64 {
		if c.wrote {
			return 2 * c.revision
		}
		return 2*c.revision + 1
	}
	slices.SortStableFunc(calls, func(a, b concurrentCall) int { return cmp.Compare(place(a), place(b)) })
	return calls
}

// wrote reports whether a transaction has changed a key.
func wrote(resp *pb.TxnResponse) bool {
	return slices.ContainsFunc(resp.GetResponses(), func(op *pb.ResponseOp) bool {
		return op.GetResponsePut() != nil || op.GetResponseDeleteRange().GetDeleted() > 0 || wrote(op.GetResponseTxn())
	})
}
