package cluster

import (
	"cmp"
	crand "crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/internal/core/command"
)

// DefaultToken is the cluster token of nodes that are given none.
const DefaultToken = "kvorum"

// RestoredTokenPrefix begins the cluster token that the guides give a restored cluster. A node with such a token refuses to
// bootstrap a new cluster, which would run empty and without users at the addresses of the restored cluster.
const RestoredTokenPrefix = "restored-"

// RestoredIndex is where the log of a restored cluster starts. Loading the backup uses indexes below it.
const RestoredIndex = 1 << 32

// Peer is a founding member.
type Peer struct {
	Name    string
	Address string // host:port of its peer bus
}

// ID is a node's id, made from its name.
func (p Peer) ID() uint64 { return hashID("node", p.Name) }

// ID derives a cluster's id from the names of its initial members and its token.
func ID(peers []Peer, token string) uint64 {
	names := make([]string, 0, len(peers)+1)
	for _, p := range peers {
		names = append(names, p.Name)
	}
	slices.Sort(names)
	return hashID("cluster", append(names, cmp.Or(token, DefaultToken))...)
}

// JoinerID is the id of a node that joins later. It differs from that of an earlier member
// with the same name.
func JoinerID(name string, incarnation uint64) uint64 {
	return hashID("node", name, fmt.Sprint(incarnation))
}

// hashID derives an id from strings. The result is never 0, which Raft reserves, nor one of the ids of Raft's local message
// targets.
func hashID(kind string, parts ...string) uint64 {
	h := sha256.New()
	for _, p := range append([]string{kind}, parts...) {
		h.Write(binary.BigEndian.AppendUint32(nil, uint32(len(p))))
		h.Write([]byte(p))
	}
	return binary.BigEndian.Uint64(h.Sum(nil))>>1 | 1
}

// NewIncarnation returns a random number that identifies a data directory. It is never 0, which stands for none.
func NewIncarnation() uint64 {
	var b [8]byte
	_, _ = crand.Read(b[:]) // it never fails: without randomness the process ends
	return binary.BigEndian.Uint64(b[:])>>1 | 1
}

// HexID formats a node's id.
func HexID(id uint64) string { return fmt.Sprintf("%016x", id) }

// DisplayName is a member's name, or its id until it has joined.
func DisplayName(m *command.Member) string { return cmp.Or(m.Name, HexID(m.Id)) }

// IsVoter reports whether a node votes.
func IsVoter(r *command.Roster, id uint64) bool { return slices.Contains(r.Voters, id) }
