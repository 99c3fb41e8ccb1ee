package wire

import (
	"slices"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/ops"
)

// Operation is a kind of request that clients can send.
type Operation struct {
	Name string
	// Subjects are the subject patterns of its requests. A final ">" stands for a key, a prefix or the name of a lock.
	Subjects []string
	// Leader says that only the leader answers the operation. Otherwise any node does.
	Leader bool
	// Waits says that a request may wait for as long as its client asks. Such a request cannot be part of a batch, because it
	// would delay the replies to the other parts.
	Waits bool
	// Reserved says that the operation has capacity that bulk traffic cannot use up.
	Reserved bool
	// Ordered says that the operation is one of those, such as put and delete, whose requests are all handled in the order of
	// their arrival.
	Ordered bool
	// Write says that the operation may change the store, and takes a message id.
	Write bool
	// Repeatable says that a request may be sent again if its answer is lost. A write then needs a message id.
	Repeatable bool
	// read decodes a message, and sets the request's Ask and form.
	read reader
}

// Lane is a group of operations whose requests share a connection within a node, and do not wait behind those of other lanes.
type Lane uint8

// The lanes.
const (
	LaneOrdered  Lane = iota // see Operation.Ordered
	LaneReserved             // see Operation.Reserved
	LaneOther
)

// Lanes lists all lanes.
var Lanes = [...]Lane{LaneOrdered, LaneReserved, LaneOther}

// String returns the lane's name, which is part of subjects.
func (l Lane) String() string { return [...]string{"ordered", "reserved", "other"}[l] }

// Lane returns the lane of the operation.
func (op *Operation) Lane() Lane {
	switch {
	case op.Ordered:
		return LaneOrdered
	case op.Reserved:
		return LaneReserved
	}
	return LaneOther
}

// Claims reports whether a request puts a contender into the queue of a lock or an election.
func (op *Operation) Claims() bool { return op.Name == "lock" || op.Name == "campaign" }

type reader func(*Request, *nats.Msg) (headers, error)

// readers has the decoders of the operations whose body is not simply their request message.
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
		Ordered: op.Has(ops.Ordered), Write: op.Has(ops.Write), read: read,
		// The parts of a batch may lack message ids, and a transfer of the leadership is answered after the leader has changed.
		Repeatable: !op.Has(ops.Once) && op.Subject != api.SubjectBatchLeader && op.Subject != api.SubjectMoveLeader,
	}
}

// Operations with subscriptions of their own, which Operations and Find leave out.
var (
	// Status is answered by every node, whatever state it is in.
	Status = newOperation(ops.Find(api.SubjectStatus))
	// Defragment is answered by the node that it names.
	Defragment = newOperation(ops.Find(api.SubjectDefragment + ">"))
	// FeedLeader is answered only by the leader. Without a leader, it has no responder.
	FeedLeader = newOperation(ops.Find(api.SubjectFeedLeader))
	// FeedFanout is the feed for the watch fan-out, which asks on the bus's internal
	// account, always in protobuf.
	FeedFanout = &Operation{Name: "feed-fanout", Waits: true, read: readFanout}
)

// Operations returns the operations that a node answers, except for those with subscriptions of their own.
func Operations() []*Operation { return slices.Clone(operations) }

// Find gives the operation that a subject belongs to, nil for none.
func Find(subject string) *Operation { return byName[ops.Find(subject).Name] }
