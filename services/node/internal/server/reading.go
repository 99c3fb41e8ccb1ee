package server

import (
	"errors"
	"time"

	"github.com/kvorum/kvorum/internal/badgerstore"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/services/node/internal/raftnode"
	"github.com/kvorum/kvorum/services/node/wire"
)

const (
	// cheapSteps is how many times a read may check its budget before it counts as an expensive read. That corresponds to
	// about a thousand keys.
	cheapSteps = 16
	// gatheredShare bounds the memory that one sender may use for its reads in progress, and for its answers that wait for the
	// rest of their batch. It has room for the largest possible read, which is a range that is sorted by value.
	gatheredShare = 96 << 20
	// prepaidBytesMax is the most memory that a read charges before it needs it.
	prepaidBytesMax = 32 << 10
)

// readRequest is a request that is served from a published state. It is a raftnode.BudgetedReader.
type readRequest struct {
	*request
	serve     func(*request, *mvcc.Published) (wire.Answer, error)
	expensive bool  // the read has been found to scan many keys
	steps     int   // the number of budget checks so far
	gathered  int64 // the bytes that the read has charged to Server.gathered
	prepaid   int   // the part of gathered that the read has not used yet
}

// Run authorizes the read in the state p, and answers it from that state. If p's budget ends the read as an expensive one, Run
// leaves it unanswered, and the Raft node runs it again on a worker for expensive reads.
func (r *readRequest) Run(p *mvcc.Published) {
	defer func() {
		r.server.gathered.Add(r.Sender(), -r.gathered)
		r.gathered, r.prepaid = 0, 0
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
	if errors.Is(err, raftnode.ErrExpensive) {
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
	if bytes > 0 && bytes <= r.prepaid {
		r.prepaid -= bytes
		return nil
	}
	if r.Left() <= 0 {
		return api.Errorf(api.KindTimeout, "the read did not finish within %v: request less data, or set a longer timeout with %s", r.timeout, api.HeaderTimeout)
	}
	if bytes == 0 {
		r.steps++
		if r.steps > cheapSteps && !r.expensive {
			return raftnode.ErrExpensive
		}
		return nil
	}
	// A listing calls Spend for each key, and the account of all senders has a lock. So a large read charges in advance.
	missing := bytes - r.prepaid
	r.prepaid = int(min(r.gathered/8, prepaidBytesMax))
	charge := int64(missing + r.prepaid)
	r.gathered += charge
	return r.gather(charge)
}

// gather charges memory for a reply to the request's sender. The caller must release it, even after an error.
func (r *request) gather(bytes int64) error {
	if !r.server.gathered.Add(r.Sender(), bytes) {
		return api.Errorf(api.KindOverloaded, "the reads of this user or connection use more than their share of this node's memory: try again later, or request less data")
	}
	return nil
}
