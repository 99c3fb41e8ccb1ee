package command

import (
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// decodePut and decodeTxn are fast paths for the most frequent commands: a put of only a key and a value, and a transaction. They
// are much faster than proto.Unmarshal, and their results share memory with b. Both return nil for any other command.

func decodePut(b []byte) *Command {
	put, b := cut(b, 1)
	if put == nil {
		return nil
	}
	var c struct { // one allocation for all three structs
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

// sent decodes the fields that follow the request in an encoded command. It returns false if b has any other field, or invalid
// text.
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

// cut removes the first field of an encoded message and returns its bytes, if it is a non-empty, length-delimited field with the
// given number. Otherwise it returns nil and the unchanged message.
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

// cutNumber is like cut, for a varint field. It returns 0 if the message begins with another field.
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
