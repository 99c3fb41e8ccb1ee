// Package requesthash encodes long commands with a faster request hash than command.Encode uses.
//
// The hash only detects a client that uses one message id for two different requests, so it need not be cryptographic. While the
// cluster version rises, a request can be applied with one kind of hash and retried with the other.
package requesthash

import (
	"bytes"
	"encoding/binary"

	"github.com/cespare/xxhash/v2"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
)

const (
	// longBytes is the size from which an encoded command is hashed with xxHash instead of SHA-256.
	longBytes = 1024
	// fastBytes is the length of an xxHash request hash. The length distinguishes it from the hash of command.Hash.
	fastBytes = 8
	// roomBytes is the spare capacity for the hash, the protobuf tags and lengths of the added fields, and command.AppendStamp.
	roomBytes = 48
)

var deterministic = proto.MarshalOptions{Deterministic: true}

func fast(request []byte) []byte { return binary.BigEndian.AppendUint64(nil, xxhash.Sum64(request)) }

// Encode is like command.Encode, but uses the fast hash for a long command if the cluster version in members allows it.
func Encode(c *command.Command, msgID, principal string, members *command.Roster) ([]byte, error) {
	size := proto.Size(c)
	if msgID == "" || size < longBytes || !capability.FastHashes.In(members) {
		return command.Encode(c, msgID, principal)
	}
	data, err := deterministic.MarshalAppend(make([]byte, 0, size+len(msgID)+len(principal)+roomBytes), c)
	if err != nil {
		return nil, err
	}
	c.MsgId, c.Principal, c.RequestHash = msgID, principal, fast(data)
	return deterministic.MarshalAppend(data, &command.Command{MsgId: msgID, Principal: principal, RequestHash: c.RequestHash})
}

// Other computes the kind of request hash that an encoded command does not have: command.Hash if the command has an xxHash, and
// vice versa.
func Other(c *command.Command) []byte {
	// The command has been encoded before, so this cannot fail.
	request, _ := deterministic.Marshal(&command.Command{Op: c.Op, IfRevision: c.IfRevision, Note: c.Note})
	if len(c.RequestHash) == fastBytes {
		return command.Hash(request)
	}
	return fast(request)
}

// Matches reports whether a remembered hash, of either kind, is that of a command.
func Matches(remembered []byte, c *command.Command) bool {
	if len(remembered) == len(c.RequestHash) {
		return bytes.Equal(remembered, c.RequestHash)
	}
	return bytes.Equal(remembered, Other(c))
}
