package lock

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/lockkey"
)

// Claim tracks a request to join a lock's queue, from its first command to its reply. The leader drives it:
//
//	for data := c.Command(); data != nil; data = c.Command() {
//		c.Applied(result of proposing data)     // an error is the answer
//	}
//	waits.Add(c.Wait(...))                      // until its turn, or the end of its time
//	c.Answer(state, wait.First)                 // after a quorum round
//
// A retry with the same message id gets the same place in the queue.
type Claim struct {
	ask     *kvpb.LockRequest
	granted bool     // the request also grants its lease
	todo    [][]byte // the commands that are left to propose, in order
	place   *kvpb.LockResponse
	again   bool // an earlier attempt of the same request had already joined the queue
}

// NewClaim prepares the commands for a lock request that CheckLock accepts. If the client gave a time to live instead of a lease,
// the first command grants a lease. The caller must already have put that lease's id into the request: see LeaseFor.
// note is for the revision that creates the contender's key.
func NewClaim(ask *kvpb.LockRequest, msgID, principal, note string, members *command.Roster) (*Claim, error) {
	c := &Claim{ask: ask, granted: ask.GetTtlMillis() != 0}
	if c.granted {
		grant := &kvpb.LeaseGrantRequest{Id: ask.Lease, TtlMillis: ask.TtlMillis}
		data, err := command.Encode(&command.Command{Op: &command.Command_LeaseGrant{LeaseGrant: grant}}, grantID(msgID), principal)
		if err != nil {
			return nil, err
		}
		c.todo = append(c.todo, data)
	}
	txn := Lock(ask)
	join := &command.Command{Op: &command.Command_Txn{Txn: txn}, Note: note}
	data, err := command.Encode(join, msgID, principal)
	if err == nil && capability.LockKinds.In(members) {
		// The comparison is added after Encode has set the request's hash. So the hash is the same at every cluster version, and
		// a waiter that repeats its request while the version rises keeps its place.
		txn.Compare = append(txn.Compare, Held([]byte(lockkey.SemaphoreQueue(string(ask.GetName()))), 0))
		data, err = proto.Marshal(join)
	}
	c.todo = append(c.todo, data)
	return c, err
}

// LeaseFor returns the id of the lease to grant for a request that names no lease. The id is derived from the message id, so that
// a retry refers to the same lease.
func LeaseFor(msgID string) int64 {
	sum := sha256.Sum256([]byte("lease of " + msgID))
	return max(int64(binary.BigEndian.Uint64(sum[:])>>1), 1)
}

// grantID derives the message id of the lease grant from the message id of the lock request.
func grantID(id string) string {
	if id == "" {
		return ""
	}
	sum := sha256.Sum256([]byte(id))
	if strings.HasPrefix(id, command.AddedIDPrefix) {
		return command.AddedIDPrefix + hex.EncodeToString(sum[:16])
	}
	return "kvorum.grant." + hex.EncodeToString(sum[:16])
}

// Command returns the next command to propose, or nil once the contender is in the queue.
func (c *Claim) Command() []byte {
	if len(c.todo) == 0 {
		return nil
	}
	return c.todo[0]
}

// Applied takes the result of the command that Command has returned. If it returns an error, that error is the reply to the lock
// request.
func (c *Claim) Applied(res mvcc.Result) (err error) {
	if res.Err != nil {
		return res.Err
	}
	c.todo = c.todo[1:]
	if len(c.todo) > 0 {
		return nil
	}
	c.again = res.Duplicate
	c.place, err = Locked(c.ask, res.Response.(*kvpb.TxnResponse))
	return err
}

// Resume finds the contender of an earlier attempt whose message id the store has forgotten, and reports whether it is still in the
// queue. That needs a request that grants its lease, because only then does the lease belong to this request alone.
func (c *Claim) Resume(p *mvcc.Published) bool {
	key := Key(c.ask.Name, c.ask.Lease)
	kv, err := find(p, Look{Name: c.ask.Name, Key: key})
	if !c.granted || err != nil || kv == nil {
		return false
	}
	c.todo, c.again, c.place = nil, true, &kvpb.LockResponse{Key: key, Fence: kv.CreateRevision, Lease: c.ask.Lease}
	return true
}

// Wait returns the Wait with which the contender waits to reach the front of the lock's queue. term is the leader's term, and
// until is the deadline.
func (c *Claim) Wait(term uint64, until int64, tag any) *Wait {
	w := &Wait{Waiter: c.waiter(), Term: term, Until: until, Tag: tag}
	if c.granted {
		w.Kept = c.ask.Lease
	}
	return w
}

func (c *Claim) waiter() Waiter {
	return Waiter{Name: c.ask.Name, Lease: c.ask.Lease, Fence: c.place.Fence}
}

// Answer returns the contender's place in the lock's queue as of the state p, and whether an earlier attempt of the same request
// had joined the queue. Pass Wait.First as first. It says that the contender has reached the front of the queue, where the
// contender stays as long as its key exists.
func (c *Claim) Answer(p *mvcc.Published, first bool) (resp *kvpb.LockResponse, again bool, err error) {
	ahead, err := c.ahead(p, first)
	if err != nil {
		return nil, false, err
	}
	resp = proto.CloneOf(c.place)
	resp.Revision, resp.Held, resp.Ahead = p.Revision, ahead == 0, ahead
	return resp, c.again, nil
}

// ahead returns the number of contenders ahead of this one. It returns an error if this contender's key is gone.
func (c *Claim) ahead(p *mvcc.Published, first bool) (int64, error) {
	kv, err := find(p, Look{Name: c.ask.Name, Key: c.place.Key})
	if err != nil {
		return 0, err
	}
	if kv.GetCreateRevision() == c.place.Fence {
		if first {
			return 0, nil
		}
		if n, found, err := p.Ahead(kv.Key, kv.CreateRevision); err != nil || found {
			return n, err
		}
	}
	_, err = p.Lease(c.place.Lease, false)
	return 0, ErrGone(c.waiter(), api.KindOf(err) == api.KindLeaseNotFound)
}

// Leader returns the current holder of the lock or election with the given name.
func Leader(p *mvcc.Published, name []byte) (*kvpb.LeaderResponse, error) {
	kv, err := find(p, Look{Name: name})
	return &kvpb.LeaderResponse{Revision: p.Revision, Leader: kv}, err
}

// find reads the key that a Look asks for from the state. It returns nil if there is none.
func find(p *mvcc.Published, l Look) (*kvpb.KeyValue, error) {
	if l.Key == nil {
		kvs, err := p.Contenders(l.Name, 1)
		if err != nil || len(kvs) == 0 {
			return nil, err
		}
		return kvs[0], nil
	}
	resp, err := p.Range(&kvpb.RangeRequest{Key: l.Key, KeysOnly: true})
	if err != nil || len(resp.Kvs) == 0 {
		return nil, err
	}
	return resp.Kvs[0], nil
}
