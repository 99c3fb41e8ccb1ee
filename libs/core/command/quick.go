package command

import (
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Most commands are a put of a key and a value, or a transaction, under a message id. They
// are decoded at a fraction of what protobuf takes for them, and have parts of b. Both
// functions return nil for everything else.

func decodePut(b []byte) *Command {
	put, b := cut(b, 1)
	if put == nil {
		return nil
	}
	var c struct { // in one piece of memory
		command Command
		op      Command_Put
		put     kvpb.PutRequest
	}
	c.put.Key, put = cut(put, 1)
	c.put.Value, put = cut(put, 2)
	if len(c.put.Key) == 0 || len(put) > 0 || !c.command.sent(b) {
		return nil
	}
	c.op.Put, c.command.Op = &c.put, &c.op
	return &c.command
}

func decodeTxn(b []byte) *Command {
	txn, b := cut(b, 3)
	if txn == nil {
		return nil
	}
	var c struct {
		command Command
		op      Command_Txn
		txn     kvpb.TxnRequest
	}
	if !c.command.sent(b) || kvpb.Unmarshal(txn, &c.txn) != nil || kvpb.HasUnknown(&c.txn) {
		return nil
	}
	c.op.Txn, c.command.Op = &c.txn, &c.op
	return &c.command
}

// sent takes what Encode adds to a request, if b has nothing else.
func (c *Command) sent(b []byte) bool {
	note, b := cut(b, 15)
	id, b := cut(b, 11)
	principal, b := cut(b, 12)
	c.RequestHash, b = cut(b, 13)
	c.IdFloor, b = cutNumber(b, 16)
	c.LoginRevision, b = cutNumber(b, 17)
	c.Note, c.MsgId, c.Principal = string(note), string(id), string(principal)
	return len(b) == 0 && utf8.Valid(id) && utf8.Valid(principal) && (note == nil || utf8.Valid(note))
}

// cut takes the field of so many bytes with this number off the beginning of a
// message; nil where another one is there.
func cut(message []byte, number protowire.Number) (field, rest []byte) {
	got, kind, n := protowire.ConsumeTag(message)
	if n < 0 || got != number || kind != protowire.BytesType {
		return nil, message
	}
	field, m := protowire.ConsumeBytes(message[n:])
	if m <= 0 || len(field) == 0 {
		return nil, message
	}
	return field[:len(field):len(field)], message[n+m:]
}

// cutNumber is cut for a varint. It returns 0 where another field is there.
func cutNumber(message []byte, number protowire.Number) (value uint64, rest []byte) {
	got, kind, n := protowire.ConsumeTag(message)
	if n < 0 || got != number || kind != protowire.VarintType {
		return 0, message
	}
	value, m := protowire.ConsumeVarint(message[n:])
	if m < 0 {
		return 0, message
	}
	return value, message[n+m:]
}
