package command

import (
	"crypto/sha256"
	"errors"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/protocol/protoparts"
)

// requestHashBytes is how much of a request's hash is kept.
const requestHashBytes = 16

// AddedIDPrefix begins each message id that a relay adds to a write, from cluster version 11 on.
const AddedIDPrefix = "kvorum.relay."

// Encode encodes a validated command for the log, with its principal. A message id makes the command take effect only once. If
// there is one, Encode adds the id and a hash of the request, which detects different requests that use the same id by mistake.
//
// Other releases must compute the same hash, so the encoding of a command without an id and a principal must not change.
func Encode(c *Command, msgID, principal string) ([]byte, error) {
	data := make([]byte, 0, proto.Size(c)+len(msgID)+len(principal)+requestHashBytes+8+stampBytes)
	data, err := proto.MarshalOptions{Deterministic: true, UseCachedSize: true}.MarshalAppend(data, c)
	if err != nil || msgID+principal == "" {
		return data, err
	}
	c.Principal = principal
	if msgID != "" {
		c.MsgId, c.RequestHash = msgID, Hash(data)
	}
	// Protobuf allows fields in any order, so the message id, principal and hash are appended without encoding the command again.
	if !utf8.ValidString(msgID) || !utf8.ValidString(principal) {
		return nil, errors.New("command: the message id or the principal is not valid UTF-8")
	}
	data = protoparts.AppendBytes(data, 11, msgID)
	data = protoparts.AppendBytes(data, 12, principal)
	return protoparts.AppendBytes(data, 13, c.RequestHash), nil
}

// stampBytes is the spare capacity that Encode reserves for the fields that AppendStamp adds. It is usually enough.
const stampBytes = 16

// AppendStamp adds the fields Command.IdFloor and Command.LoginRevision to the result of Encode. They can differ between the
// attempts of one request, so they are not part of the request's hash. Values other than 0 need cluster version 8.
func AppendStamp(encoded []byte, idFloor, loginRevision uint64) []byte {
	encoded = protoparts.AppendInt(encoded, 16, int64(idFloor))
	return protoparts.AppendInt(encoded, 17, int64(loginRevision))
}

// AppendAddedIDFloor adds the field Command.AddedIdFloor to the result of AppendStamp.
func AppendAddedIDFloor(encoded []byte, floor uint64) []byte {
	return protoparts.AppendInt(encoded, 18, int64(floor))
}

// Hash returns the hash by which two encoded requests with the same message id are compared.
func Hash(request []byte) []byte {
	sum := sha256.Sum256(request)
	return sum[:requestHashBytes]
}
