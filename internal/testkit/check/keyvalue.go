package check

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sort"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// KeyValueMethod is a method of the NATS KeyValue API.
type KeyValueMethod string

// The methods that are checked. A purge is recorded as a delete.
const (
	KeyValueGet    KeyValueMethod = "get"
	KeyValuePut    KeyValueMethod = "put"
	KeyValueCreate KeyValueMethod = "create"
	KeyValueUpdate KeyValueMethod = "update"
	KeyValueDelete KeyValueMethod = "delete"
)

// KeyValueOp is one call of the NATS KeyValue API. Unlike native answers, its result does not
// include the store's revision.
type KeyValueOp struct {
	Client int
	Call   int64
	Return int64 // Unknown for a write without an answer; such a get is not recorded
	Method KeyValueMethod
	Key    []byte // the native key
	Value  []byte // written or read
	// Expected is the revision that an update requires: of a put or of a delete marker.
	Expected int64
	// Revision is that of the entry written or read. It is 0 for a key that was not found,
	// and for a create or update that was refused because of the key's revision.
	Revision int64
}

func (op *KeyValueOp) String() string {
	until := "?"
	if op.Return != Unknown {
		until = seconds(op.Return)
	}
	return fmt.Sprintf("client %d, %s to %s s: KeyValue %s of %q (value %.40q, expected %d) -> revision %d",
		op.Client, seconds(op.Call), until, op.Method, op.Key, op.Value, op.Expected, op.Revision)
}

// WithKeyValue returns the history with KeyValue calls added as native requests, so that
// Linearizable checks both APIs together. It fails if a call's result fits no revision, or if a
// conditional write took effect although its condition did not hold.
//
// A read is placed at the earliest revision that explains its result and is not older than any
// answer returned before its call. If any linearization exists, one with this placement does.
func (h History) WithKeyValue(calls []KeyValueOp) (History, error) {
	t, err := newTimeline(h.Start, h.Events, true)
	if err != nil {
		return h, err
	}
	p := &placer{timeline: t, changes: changesOf(h), ops: slices.Clone(h.Ops), floor: t.start, native: h.answers()}
	calls = slices.Clone(calls)
	slices.SortStableFunc(calls, func(a, b KeyValueOp) int { return cmp.Compare(a.Call, b.Call) })
	for i := range calls {
		if err := p.add(&calls[i], p.floorAt(calls[i].Call)); err != nil {
			return h, fmt.Errorf("%w: %s", err, &calls[i])
		}
	}
	slices.SortStableFunc(p.ops, func(a, b Op) int { return cmp.Compare(a.Call, b.Call) })
	h.Ops, h.markers = p.ops, true
	return h, nil
}

// observation is a revision that a client saw at a time.
type observation struct{ at, revision int64 }

// answers returns the revisions in the history's answers, by the time of their return.
func (h *History) answers() (all []observation) {
	for i := range h.Ops {
		if revision, ok := revisionOf(h.Ops[i].Response); ok {
			all = append(all, observation{h.Ops[i].Return, revision})
		} else if revision := h.Ops[i].comparedAt(); revision != 0 {
			all = append(all, observation{h.Ops[i].Return, revision})
		}
	}
	slices.SortFunc(all, func(a, b observation) int { return cmp.Compare(a.at, b.at) })
	return all
}

// keyChanges are the changes of each key, oldest first, including the put that Start shows.
type keyChanges map[string][]*kvpb.Event

func changesOf(h History) keyChanges {
	changes := keyChanges{}
	for _, kv := range h.Start.GetKvs() {
		changes[string(kv.Key)] = []*kvpb.Event{{Kv: kv}}
	}
	for _, e := range h.Events {
		changes[string(e.Kv.Key)] = append(changes[string(e.Kv.Key)], e)
	}
	return changes
}

// split returns a key's changes up to a revision, and those after it.
func (c keyChanges) split(key string, revision int64) (upTo, after []*kvpb.Event) {
	all := c[key]
	i := sort.Search(len(all), func(i int) bool { return all[i].Kv.ModRevision > revision })
	return all[:i], all[i:]
}

// last is a key's last change up to a revision, nil if the history has none.
func (c keyChanges) last(key string, revision int64) *kvpb.Event {
	upTo, _ := c.split(key, revision)
	if len(upTo) == 0 {
		return nil
	}
	return upTo[len(upTo)-1]
}

func absent(last *kvpb.Event) bool { return last == nil || last.Type == kvpb.Event_DELETE }

// placer converts KeyValue calls in the order of their start.
type placer struct {
	*timeline
	changes keyChanges
	ops     []Op
	floor   int64
	// Answers that floor does not include yet: native ones by time, and at most one of each
	// KeyValue client.
	native, placed []observation
}

func (p *placer) add(c *KeyValueOp, floor int64) error {
	switch {
	case c.Method == KeyValueGet && c.Revision == 0:
		return p.read(c, floor, absent)
	case c.Method == KeyValueGet:
		return p.read(c, floor, func(last *kvpb.Event) bool {
			return !absent(last) && last.Kv.ModRevision == c.Revision && bytes.Equal(last.Kv.Value, c.Value)
		})
	case c.Method == KeyValueDelete:
		p.write(c, &kvpb.DeleteRangeRequest{Key: c.Key}, &kvpb.DeleteRangeResponse{Revision: c.Revision, Deleted: 1})
		return nil
	case c.Return != Unknown && c.Revision == 0 && c.Method == KeyValueUpdate:
		// Without a change in the history, the key may have a marker from before it.
		return p.read(c, floor, func(last *kvpb.Event) bool { return last == nil || last.Kv.ModRevision != c.Expected })
	case c.Return != Unknown && c.Revision == 0:
		return nil // clients also report a create as refused if their lookup of the marker failed
	}
	p.write(c, &kvpb.PutRequest{Key: c.Key, Value: c.Value}, &kvpb.PutResponse{Revision: c.Revision})
	return p.condition(c, floor)
}

func (p *placer) write(c *KeyValueOp, req, resp proto.Message) {
	op := Op{Client: c.Client, Call: c.Call, Return: c.Return, Request: req, marker: c.Method == KeyValueDelete}
	if c.Return != Unknown {
		op.Response = resp
		p.observe(c.Return, c.Revision)
	}
	p.ops = append(p.ops, op)
}

func (p *placer) observe(at, revision int64) { p.placed = append(p.placed, observation{at, revision}) }

// floorAt is the highest revision in any answer before a time. Times must not decrease.
func (p *placer) floorAt(at int64) int64 {
	for ; len(p.native) > 0 && p.native[0].at < at; p.native = p.native[1:] {
		p.floor = max(p.floor, p.native[0].revision)
	}
	p.placed = slices.DeleteFunc(p.placed, func(o observation) bool {
		if o.at < at {
			p.floor = max(p.floor, o.revision)
		}
		return o.at < at
	})
	return p.floor
}

// read adds a get at the first revision from floor on at which the key's last change fits.
func (p *placer) read(c *KeyValueOp, floor int64, fits func(last *kvpb.Event) bool) error {
	key, revision := string(c.Key), floor
	if !fits(p.changes.last(key, floor)) {
		_, later := p.changes.split(key, floor)
		i := slices.IndexFunc(later, fits)
		if i < 0 {
			return fmt.Errorf("stale or wrong: revision %d had been seen, with %s, and none from there on explains the result", floor, showKV(p.get(key, floor)))
		}
		revision = later[i].Kv.ModRevision
	}
	resp := &kvpb.RangeResponse{Revision: revision}
	if kv := p.get(key, revision); kv != nil {
		resp.Count, resp.Kvs = 1, []*kvpb.KeyValue{kv}
	}
	p.ops = append(p.ops, Op{Client: c.Client, Call: c.Call, Return: c.Return, Request: &kvpb.RangeRequest{Key: c.Key}, Response: resp})
	p.observe(c.Return, revision)
	return nil
}

// condition checks a create or update against the state before its value was written, if it was.
func (p *placer) condition(c *KeyValueOp, floor int64) error {
	if c.Method == KeyValuePut {
		return nil
	}
	_, later := p.changes.split(string(c.Key), floor)
	i := slices.IndexFunc(later, func(e *kvpb.Event) bool { return !absent(e) && bytes.Equal(e.Kv.Value, c.Value) })
	if i < 0 {
		return nil // Linearizable reports an acknowledged write that is missing
	}
	before := p.changes.last(string(c.Key), later[i].Kv.ModRevision-1)
	switch {
	case c.Method == KeyValueCreate && absent(before), before.GetKv().GetModRevision() == c.Expected:
		return nil
	case before == nil && c.Expected <= p.start:
		return nil // a marker from before the history
	case before == nil:
		return errors.New("a conditional write took effect although the key did not exist")
	}
	return fmt.Errorf("a conditional write took effect after %s", showEvent(before))
}
