// Package ops is the table of the protocol's operations. The subjects of the bus, the nodes'
// subscriptions, batching and the client's retry rules are derived from it.
package ops

import (
	"reflect"
	"strings"

	"google.golang.org/protobuf/proto"
)

// Op is a request that clients can make.
type Op struct {
	Name    string        // in metrics, logs and service discovery
	Subject string        // followed by a key or a name if it ends in a dot
	Request proto.Message // an empty message of the request's type; must not be changed
	Traits
}

// Traits is a set of properties of an operation.
type Traits uint

// An operation without traits is a read that any node answers.
const (
	Leader    Traits = 1 << iota // the leader answers the operation
	Separate                     // the operation has subscriptions of its own: see package wire
	Fanout                       // the watch fan-out answers the operation
	Prefixed                     // the subject may be followed by a key prefix or a node's name
	Waits                        // the operation may wait, so nodes refuse it in a batch
	Write                        // the operation may change the store, so clients repeat it only with a message id
	Once                         // the operation has an effect but no message id, so clients do not repeat it
	Quick                        // the reply is small and normally fast, so clients repeat the request early
	Batched                      // clients combine concurrent requests into one message
	EmptyBody                    // an empty body is an empty request in JSON
	Reserved                     // nodes keep capacity for the operation that bulk traffic cannot take
	Ordered                      // one connection's requests for operations with this trait take effect in the order of their arrival
)

// Has reports whether t contains any of the given traits.
func (t Traits) Has(traits Traits) bool { return t&traits != 0 }

// Patterns returns the subjects to subscribe to for the operation, with their wildcards.
func (op Op) Patterns() []string {
	switch {
	case strings.HasSuffix(op.Subject, "."):
		return []string{op.Subject + ">"}
	case op.Has(Prefixed):
		return []string{op.Subject, op.Subject + ".>"}
	}
	return []string{op.Subject}
}

// Find returns the operation that a subject belongs to, or the zero Op.
func Find(subject string) Op {
	for i := range All {
		op := &All[i]
		rest, ok := strings.CutPrefix(subject, op.Subject)
		if ok && (strings.HasSuffix(op.Subject, ".") == (rest != "") || (op.Has(Prefixed) && len(rest) > 1 && rest[0] == '.')) {
			return *op
		}
	}
	return Op{}
}

// Of returns the traits of all operations that take a request of this type.
func Of(request proto.Message) Traits { return byType[reflect.TypeOf(request)] }

var byType = func() map[reflect.Type]Traits {
	traits := map[reflect.Type]Traits{}
	for _, op := range All {
		traits[reflect.TypeOf(op.Request)] |= op.Traits
	}
	return traits
}()
