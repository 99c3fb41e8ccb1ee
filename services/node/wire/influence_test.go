package wire

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/api/subject"
)

// What Needs leaves out has no influence: random requests change no other keys, and
// are answered the same whatever those are. Of keys that are only written, the values
// have none.
func TestOnlyNeededKeysMatter(t *testing.T) {
	var changed, differ int
	for seed := range uint64(2000) {
		g := &generator{rand.New(rand.NewPCG(seed, 0))}
		r := g.request(t)
		state := make([]entry, len(someKeys))
		for i := range state {
			state[i] = entry{g.IntN(4) == 0, byte(g.IntN(3)), int64(g.IntN(3))}
		}
		other := make([]entry, len(state))
		for i, e := range state {
			reads, writes := touches(r, someKeys[i], e.lease)
			if !reads {
				e.value += 10
			}
			if !reads && !writes {
				e.gone = g.IntN(2) == 0
			}
			other[i] = e
			if e != state[i] {
				differ++
			}
		}
		answer, events := run(t, r, state)
		for _, e := range events {
			changed++
			if _, writes := touches(r, string(e.Kv.Key), state[slices.Index(someKeys, string(e.Kv.Key))].lease); !writes {
				t.Errorf("seed %d: %v changes %q, beyond %v", seed, r.Ask, e.Kv.Key, r.Needs())
			}
		}
		if again, _ := run(t, r, other); again != answer {
			t.Errorf("seed %d: %v needs %v, but other keys matter:\n%s\n%s", seed, r.Ask, r.Needs(), answer, again)
		}
	}
	if changed < 500 || differ < 5000 {
		t.Errorf("only %d changes, and %d other keys", changed, differ)
	}
}

// entry is a key in the state that a request meets.
type entry struct {
	gone  bool // deleted
	value byte
	lease int64 // 0 to 2
}

var someKeys = []string{"q", "q/", "q/0000000000000001", "q/0000000000000002", "q0", "r", "s", "\x00", "\xff"}

// touches reports whether a request needs a key that is attached to a lease.
func touches(r *Request, key string, lease int64) (reads, writes bool) {
	for _, a := range r.Needs() {
		in := bytes.Equal(a.Key, []byte(key))
		if len(a.End) > 0 {
			in = key >= string(a.Key) && (key < string(a.End) || string(a.End) == "\x00")
		}
		if a.Lease != 0 {
			in = lease == a.Lease
		}
		reads, writes = reads || in && !a.Write, writes || in && a.Write
	}
	return reads, writes
}

// run gives what a request is answered in a state, and what it changes.
func run(t *testing.T, r *Request, state []entry) (answer string, events []*kvpb.Event) {
	m, err := mvcc.Open(memstore.New(nil).State(), 0)
	must.OK(t, err)
	index := uint64(0)
	apply := func(c *command.Command) *mvcc.Applied {
		index++
		done, err := m.Apply([]mvcc.Entry{{Index: index, Term: 1, Commands: []*command.Command{c}}})
		must.OK(t, err)
		return done
	}
	for id := range int64(2) {
		apply(planCommand(&kvpb.LeaseGrantRequest{Id: id + 1, TtlMillis: 5000}, ""))
	}
	for i, e := range state { // two revisions each, whatever it is
		put := planCommand(&kvpb.PutRequest{Key: []byte(someKeys[i]), Value: []byte{e.value}, Lease: e.lease}, "")
		apply(put)
		if e.gone {
			put = planCommand(&kvpb.DeleteRangeRequest{Key: []byte(someKeys[i])}, "")
		}
		apply(put)
	}
	if r.Command != nil {
		done := apply(r.Command)
		return fmt.Sprint(done.Results[0][0]), done.Events
	}
	var resp any
	p := m.Published()
	switch ask := r.Ask.(type) {
	case *kvpb.RangeRequest:
		resp, err = p.Range(ask)
	case *kvpb.TxnRequest:
		resp, err = p.Txn(ask)
	case *kvpb.LeaseInfoRequest:
		resp, err = p.Lease(ask.Id, ask.Keys)
	case *kvpb.LeaderRequest:
		resp, err = p.Contenders(ask.Name, 1)
	}
	return fmt.Sprint(resp, err), nil
}

// generator makes random requests, most of them for keys that exist.
type generator struct{ *rand.Rand }

func (g *generator) key() []byte { return []byte(someKeys[g.IntN(len(someKeys))]) }
func (g *generator) yes() bool   { return g.IntN(2) == 0 }

func (g *generator) bounds() (key, end []byte) {
	key = g.key()
	switch g.IntN(4) {
	case 0:
		return key, g.key()
	case 1:
		return key, []byte{0}
	}
	return key, nil
}

// request is one that Parse takes.
func (g *generator) request(t *testing.T) *Request {
	lease, name := int64(1+g.IntN(2)), []byte("q")
	for {
		var on string
		var ask proto.Message
		switch g.IntN(10) {
		case 0:
			return g.ofOneKey(t)
		case 1:
			on, ask = api.SubjectRange, g.get()
		case 2:
			on, ask = api.SubjectDeleteRange, g.delete()
		case 3:
			on, ask = api.SubjectCampaign, &kvpb.LockRequest{Name: name, Lease: lease}
		case 4:
			on, ask = api.SubjectResign, &kvpb.UnlockRequest{Name: name, Lease: lease}
		case 5:
			on, ask = api.SubjectProclaim, &kvpb.ProclaimRequest{Name: name, Lease: lease, Fence: int64(2 + g.IntN(20))}
		case 6:
			on, ask = api.SubjectLeader, &kvpb.LeaderRequest{Name: name}
		case 7:
			on, ask = api.SubjectLeaseRevoke, &kvpb.LeaseRevokeRequest{Id: lease}
		case 8:
			on, ask = api.SubjectLeaseInfo, &kvpb.LeaseInfoRequest{Id: lease, Keys: g.yes()}
		default:
			on, ask = api.SubjectTxn, g.txn(2)
		}
		body, err := proto.Marshal(ask)
		must.OK(t, err)
		if r, err := parse(on, nats.Header{api.HeaderContentType: {api.ContentProtobuf}}, body); err == nil {
			return r
		}
	}
}

// ofOneKey is a put or a delete with its options as headers.
func (g *generator) ofOneKey(t *testing.T) *Request {
	key, err := subject.Encode(g.key())
	must.OK(t, err)
	h := nats.Header{api.HeaderPrev: {fmt.Sprint(g.yes())}}
	if g.yes() {
		h.Set(api.HeaderIfRevision, fmt.Sprint(2*g.IntN(10)))
	}
	on := api.SubjectDelete
	if g.yes() {
		on = api.SubjectPut
	}
	r, err := parse(on+key, h, nil)
	must.OK(t, err)
	return r
}

func (g *generator) get() *kvpb.RangeRequest {
	key, end := g.bounds()
	return &kvpb.RangeRequest{Key: key, RangeEnd: end, Limit: int64(g.IntN(3)), SortTarget: kvpb.RangeRequest_SortTarget(g.IntN(5)), CountOnly: g.IntN(4) == 0}
}

func (g *generator) delete() *kvpb.DeleteRangeRequest {
	key, end := g.bounds()
	return &kvpb.DeleteRangeRequest{Key: key, RangeEnd: end, PrevKv: g.yes()}
}

func (g *generator) txn(depth int) *kvpb.TxnRequest {
	r := &kvpb.TxnRequest{}
	for range g.IntN(3) {
		c := &kvpb.Compare{Target: kvpb.Compare_Target(g.IntN(6)), Result: kvpb.Compare_Result(g.IntN(4)), Number: int64(g.IntN(20)), Value: []byte{1}}
		c.Key, c.RangeEnd = g.bounds()
		if c.Target == kvpb.Compare_LOCK {
			c.Key, c.RangeEnd, c.Number = []byte("q"), nil, int64(6+2*g.IntN(2)) // the fences of its contenders
		}
		r.Compare = append(r.Compare, c)
	}
	for _, ops := range []*[]*kvpb.RequestOp{&r.Success, &r.Failure} {
		for range g.IntN(3) {
			op := &kvpb.RequestOp{}
			switch n := g.IntN(4); {
			case n == 0:
				op.Request = &kvpb.RequestOp_Put{Put: &kvpb.PutRequest{Key: g.key(), PrevKv: g.yes(), IgnoreValue: g.IntN(4) == 0}}
			case n == 1:
				op.Request = &kvpb.RequestOp_DeleteRange{DeleteRange: g.delete()}
			case n == 2 && depth > 0:
				op.Request = &kvpb.RequestOp_Txn{Txn: g.txn(depth - 1)}
			default:
				op.Request = &kvpb.RequestOp_Range{Range: g.get()}
			}
			*ops = append(*ops, op)
		}
	}
	return r
}
