package wire

import (
	"cmp"
	"crypto/rand"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/lock"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/requesthash"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// completeWrite builds and validates the command of a write, and encodes it for the log.
func (r *Request) completeWrite(h headers) error {
	rev, conditional, err := h.revision(api.HeaderIfRevision)
	if err != nil {
		return err
	}
	if r.MsgID, err = h.msgID(); err != nil {
		return err
	}
	c := planCommand(r.Ask, r.MsgID)
	if note, ok := h.get(api.HeaderNote); ok {
		c.Note = api.UnescapeText(note)
	}
	if conditional {
		c.IfRevision = new(rev)
	}
	if err := mvcc.CheckWithin(c, r.limits); err != nil {
		return err
	}
	if txn, ok := r.Ask.(*kvpb.TxnRequest); ok && mvcc.ReadOnly(txn) {
		r.Serializable = mvcc.Serializable(txn)
		return nil
	}
	r.Command = c
	if ask, ok := r.Ask.(*kvpb.LockRequest); ok {
		r.Claim, err = lock.NewClaim(ask, r.MsgID, r.Principal, c.Note, r.members)
		return err
	}
	r.Entry, err = requesthash.Encode(c, r.MsgID, r.Principal, r.members)
	return err
}

// planCommand returns the log command for a write. If the request leaves the lease id to the server, it also chooses that id.
func planCommand(ask proto.Message, msgID string) *command.Command {
	switch ask := ask.(type) {
	case *kvpb.PutRequest:
		return &command.Command{Op: &command.Command_Put{Put: ask}}
	case *kvpb.TxnRequest:
		return &command.Command{Op: &command.Command_Txn{Txn: ask}}
	case *kvpb.LeaseGrantRequest:
		if ask.Id == 0 {
			ask.Id = chooseLease(msgID)
		}
	case *kvpb.LockRequest:
		if ask.Lease == 0 {
			ask.Lease = chooseLease(msgID)
		}
		return &command.Command{Op: &command.Command_Txn{Txn: lock.Lock(ask)}}
	case *kvpb.UnlockRequest:
		return &command.Command{Op: &command.Command_Txn{Txn: lock.Unlock(ask)}}
	case *kvpb.ProclaimRequest:
		return &command.Command{Op: &command.Command_Txn{Txn: lock.Proclaim(ask)}}
	}
	// Any other request goes into the command's field of the same type. Puts and transactions are handled above only to avoid
	// this reflection.
	c := (&command.Command{}).ProtoReflect()
	for fields, i := c.Descriptor().Fields(), 0; i < fields.Len(); i++ {
		if f := fields.Get(i); f.Message() == ask.ProtoReflect().Descriptor() {
			c.Set(f, protoreflect.ValueOfMessage(ask.ProtoReflect()))
		}
	}
	return c.Interface().(*command.Command) // mvcc.CheckWithin refuses an empty command
}

// chooseLease returns a new lease id. It is derived from the message id, if there is one, so that a retry gets the same lease.
func chooseLease(msgID string) int64 { return lock.LeaseFor(cmp.Or(msgID, rand.Text())) }
