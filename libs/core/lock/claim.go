package lock

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc"
)

// Claim is a request to join a queue, from its first command to its answer. The
// leader drives it:
//
//	for data := c.Command(); data != nil; data = c.Command() {
//		c.Applied(result of proposing data)     // an error is the answer
//	}
//	waits.Add(c.Wait(...))                      // until its turn, or the end of its time
//	c.Answer(state, wait.First)                 // after a quorum round
//
// A repetition with the same message id comes to the same place in the queue.
type Claim struct {
	ask       *kvpb.LockRequest
	principal string
	granted   bool     // the lease is granted for the request
	todo      [][]byte // commands, in their order
	place     *kvpb.LockResponse
	again     bool // the request had joined the queue before
}

// NewClaim plans a request that CheckLock accepts. Where it names no lease but a time to
// live, it is granted one, whose id has been put in already: see LeaseFor.
func NewClaim(ask *kvpb.LockRequest, msgID, principal string) (*Claim, error) {
	return NewClaimWithNote(ask, msgID, principal, "")
}

// NewClaimWithNote is NewClaim with a note for the revision that creates the contender's key.
func NewClaimWithNote(ask *kvpb.LockRequest, msgID, principal, note string) (*Claim, error) {
	c := &Claim{ask: ask, principal: principal, granted: ask.GetTtlMillis() != 0}
	if c.granted {
		grant := &kvpb.LeaseGrantRequest{Id: ask.Lease, TtlMillis: ask.TtlMillis}
		if err := c.plan(&command.Command{Op: &command.Command_LeaseGrant{LeaseGrant: grant}}, grantID(msgID)); err != nil {
			return nil, err
		}
	}
	return c, c.plan(&command.Command{Op: &command.Command_Txn{Txn: Lock(ask)}, Note: note}, msgID)
}

func (c *Claim) plan(cmd *command.Command, msgID string) error {
	data, err := command.Encode(cmd, msgID, c.principal)
	c.todo = append(c.todo, data)
	return err
}

// LeaseFor is the id of a lease for a request that names none. It follows from the
// message id, so that a repetition speaks of the same lease.
func LeaseFor(msgID string) int64 {
	sum := sha256.Sum256([]byte("lease of " + msgID))
	return max(int64(binary.BigEndian.Uint64(sum[:])>>1), 1)
}

// grantID is the message id of the grant inside a request with an id.
func grantID(id string) string {
	if id == "" {
		return ""
	}
	sum := sha256.Sum256([]byte(id))
	return "kvorum.grant." + hex.EncodeToString(sum[:16])
}

// Command is what to propose next, nil once the contender is in the queue.
func (c *Claim) Command() []byte {
	if len(c.todo) == 0 {
		return nil
	}
	return c.todo[0]
}

// Applied takes what became of Command.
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

// Wait is the contender's wait for its turn, in a leadership and until a time.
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

// Answer returns the contender's place in the queue as of a state, and whether the request had joined it
// before. first means that it was the contender's turn, which it keeps as long as its key exists.
func (c *Claim) Answer(p *mvcc.Published, first bool) (resp *kvpb.LockResponse, again bool, err error) {
	ahead, err := c.ahead(p, first)
	if err != nil {
		return nil, false, err
	}
	resp = proto.CloneOf(c.place)
	resp.Revision, resp.Held, resp.Ahead = p.Revision, ahead == 0, ahead
	return resp, c.again, nil
}

// ahead counts the contenders before this one; one whose key is gone has an error.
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

// Leader returns the holder of a name.
func Leader(p *mvcc.Published, name []byte) (*kvpb.LeaderResponse, error) {
	kv, err := find(p, Look{Name: name})
	return &kvpb.LeaderResponse{Revision: p.Revision, Leader: kv}, err
}

// find answers a Look; nil for nothing.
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
