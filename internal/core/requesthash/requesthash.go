// Package requesthash gives long commands a fast hash in place of that of command.Encode.
//
// The hash only finds a caller that uses its own message id for two requests, so it need not withstand an attack. A
// request can be applied with one kind of hash and repeated with the other, while the cluster version rises.
package requesthash

import (
	"bytes"
	"encoding/binary"

	"github.com/cespare/xxhash/v2"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/libs/core/command"
)

const (
	// longBytes is the size from which an encoded command gets the fast hash.
	longBytes = 1024
	// fastBytes is the length of that hash, by which it is recognised.
	fastBytes = 8
	// roomBytes is enough for the hash, the tags and lengths of the added fields, and command.AppendStamp.
	roomBytes = 48
)

var deterministic = proto.MarshalOptions{Deterministic: true}

func fast(request []byte) []byte { return binary.BigEndian.AppendUint64(nil, xxhash.Sum64(request)) }

// Encode is command.Encode for a cluster with these members.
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

// Other returns the kind of hash that an encoded command does not have.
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
