package server

import (
	"errors"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/badgerstore"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/libs/core/store"
	"github.com/kvorum/kvorum/services/node/wire"
)

const (
	// cheapSteps is how many times a read may check its budget before it is restarted as an expensive read. That corresponds to
	// about a thousand keys.
	cheapSteps = 16
	// gatheredShare bounds the memory of a single sender's reads in progress, together with its answers that wait for the rest of
	// their batch. It has room for the largest single read, a range that is sorted by value.
	gatheredShare = 96 << 20
)

// readRequest is a request that is served from a published state. It is a raftnode.BudgetedReader.
type readRequest struct {
	*request
	serve     func(*request, *mvcc.Published) (wire.Answer, error)
	expensive bool  // the read has been found to scan many keys
	steps     int   // the number of budget checks so far
	gathered  int64 // the bytes that the read has charged to Server.gathered
}

// errExpensive ends a read that must restart on a worker for expensive reads.
var errExpensive = errors.New("the read looks at many keys")

// Run authorizes the read in the state p, and answers it from that state. If the read turns out to be expensive, Run leaves it
// unanswered, and the Raft node runs it again on a worker for expensive reads.
func (r *readRequest) Run(p *mvcc.Published) {
	defer func() {
		r.server.gathered.Add(r.Sender(), -r.gathered)
		r.gathered = 0
	}()
	err := r.Spend(0)
	if err == nil && r.batch() != nil {
		// The answer will stay in memory until the batch is complete, so refuse if the sender's share is already used up.
		err = r.gather(0)
	}
	if err == nil {
		err = r.Permitted(p)
	}
	var a wire.Answer
	if err == nil {
		a, err = r.serve(r.request, p)
	}
	if errors.Is(err, errExpensive) {
		r.expensive = true
		return
	}
	r.Reply(a, elsewhere(err))
}

// elsewhere turns a failure of the local store into an error that makes the client try another node. It leaves any other error
// unchanged, including corruption, which has an error kind of its own.
func elsewhere(err error) error {
	if errors.Is(err, badgerstore.ErrFailed) && !errors.Is(err, store.ErrCorrupt) {
		return api.Errorf(api.KindUnavailable, "this node cannot read its state and is stopping: try another node (%v)", err)
	}
	return err
}

// Expensive reports whether the read scans many keys.
func (r *readRequest) Expensive() bool { return r.expensive }

// Left returns the time until the client stops waiting.
func (r *request) Left() time.Duration { return r.timeout - time.Since(r.Began) }

// Spend is the read's mvcc.Budget: it charges bytes of memory or, if bytes is 0, counts a step of a scan. It fails when the
// client has stopped waiting, when the sender's reads exceed their share of memory, or when the read has become expensive.
func (r *readRequest) Spend(bytes int) error {
	if r.Left() <= 0 {
		return api.Errorf(api.KindTimeout, "the read did not finish within %v: request less data, or set a longer timeout with %s", r.timeout, api.HeaderTimeout)
	}
	if bytes == 0 {
		r.steps++
		if r.steps > cheapSteps && !r.expensive {
			return errExpensive
		}
		return nil
	}
	r.gathered += int64(bytes)
	return r.gather(int64(bytes))
}

// gather charges memory for a reply to the request's sender. The caller must release it, even after an error.
func (r *request) gather(bytes int64) error {
	if !r.server.gathered.Add(r.Sender(), bytes) {
		return api.Errorf(api.KindOverloaded, "the reads of this user or connection use more than their share of this node's memory: try again later, or request less data")
	}
	return nil
}
