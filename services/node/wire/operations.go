package wire

import (
	"slices"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/protocol/ops"
	"github.com/kvorum/kvorum/libs/api"
)

// Operation is something that clients can ask for.
type Operation struct {
	Name string
	// Subjects are those that it is asked on. One that ends in ">" has a key there,
	// or a prefix or the name of a lock.
	Subjects []string
	// Leader: it is answered by the leader, else by any node.
	Leader bool
	// Waits: it may take as long as the client wants to wait, so no others are to
	// wait for it in a batch.
	Waits bool
	// Reserved: it has capacity that bulk traffic cannot take.
	Reserved bool
	// Ordered: its requests keep their order with those of the other such operations.
	Ordered bool
	// read reads a message: it sets the request's Ask and form.
	read reader
}

type reader func(*Request, *nats.Msg) (headers, error)

// readers are for the operations whose body is not their request message.
var readers = map[string]reader{"get": readGet, "list": readList, "put": readPut, "delete": readDelete}

var operations, byName = func() (all []*Operation, byName map[string]*Operation) {
	byName = map[string]*Operation{}
	for _, op := range ops.All {
		if !op.Has(ops.Separate | ops.Fanout) {
			byName[op.Name] = newOperation(op)
			all = append(all, byName[op.Name])
		}
	}
	return all, byName
}()

func newOperation(op ops.Op) *Operation {
	read, subjects := readers[op.Name], op.Patterns()
	if read == nil {
		read = bodyReader(op.Request.ProtoReflect().Type())
	}
	if op.Has(ops.Separate) { // a node subscribes to its own name below the subject
		subjects = subjects[:1]
	}
	return &Operation{
		Name: op.Name, Subjects: subjects, Leader: op.Has(ops.Leader), Waits: op.Has(ops.Waits), Reserved: op.Has(ops.Reserved),
		Ordered: op.Has(ops.Ordered), read: read,
	}
}

// Operations with subscriptions of their own, which Operations and Find leave out.
var (
	// Status is answered by every node, whatever state it is in.
	Status = newOperation(ops.Find(api.SubjectStatus))
	// Defragment is answered by the node that it names.
	Defragment = newOperation(ops.Find(api.SubjectDefragment + ">"))
	// FeedLeader is answered by the leader, and by nobody while there is none.
	FeedLeader = newOperation(ops.Find(api.SubjectFeedLeader))
	// FeedFanout is the feed for the watch fan-out, which asks on the bus's internal
	// account, always in protobuf.
	FeedFanout = &Operation{Name: "feed-fanout", Waits: true, read: readFanout}
)

// Operations are those that a node answers from its state, its log or its memory.
func Operations() []*Operation { return slices.Clone(operations) }

// Find gives the operation that a subject belongs to, nil for none.
func Find(subject string) *Operation { return byName[ops.Find(subject).Name] }
