// Package stamp records what was known when a request was sent, so that a copy of the request that arrives late can be refused.
// The package has no I/O and reads no clock. See docs/internals/decisions/0047-stamps.md.
//
// The store detects a repeated write by its message id. It numbers the message ids that it records from 1, and forgets the oldest
// first. A write carries an id floor: if an earlier copy of the write was applied, then its message id has at least that number.
// Suppose that the store does not find a write's message id, and has forgotten ids at or above the write's floor. It then cannot
// tell whether it has applied the write, and refuses it.
package stamp

import (
	"math"
	"strconv"
	"strings"
)

// Header carries a Stamp when a node passes a request on. A client that sets this header itself can only make its request look
// older.
const Header = "Request-Stamp"

// HeaderTerm carries the Raft term for whose leader a node has sent a message with writes. A later leader refuses them, because they
// could otherwise overtake those that the former leader has refused.
const HeaderTerm = "Request-Term"

// TermOf returns the value of HeaderTerm, or 0.
func TermOf(header map[string][]string) uint64 {
	if v := header[HeaderTerm]; len(v) > 0 {
		return number(v[0])
	}
	return 0
}

// Stamp is what a node knew when it read a request from its client. A field that is 0 is unknown, and is not checked.
type Stamp struct {
	// Floor is the id floor that the node had received from its leader. The store numbers the message ids of the writes that it
	// applies. No earlier copy of this request can have a number below Floor, provided that the client repeats a write only
	// within the time that Schedule allows for.
	Floor uint64
	// AuthRevision is the revision of users and roles that the node had enforced on all of its connections.
	AuthRevision uint64
}

// String returns the stamp as one token of a subject, such as 5120-7.
func (s Stamp) String() string {
	return strconv.FormatUint(s.Floor, 10) + "-" + strconv.FormatUint(s.AuthRevision, 10)
}

// Parse reads the result of String. A malformed field is unknown.
func Parse(text string) Stamp {
	floor, revision, _ := strings.Cut(text, "-")
	return Stamp{number(floor), number(revision)}
}

func number(text string) uint64 {
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0
	}
	return n
}

// Oldest combines two stamps. For each field it takes the lower value, ignoring a value of 0, which is unknown.
func (s Stamp) Oldest(other Stamp) Stamp {
	lower := func(a, b uint64) uint64 {
		if a == 0 || b == 0 {
			return max(a, b)
		}
		return min(a, b)
	}
	return Stamp{lower(s.Floor, other.Floor), lower(s.AuthRevision, other.AuthRevision)}
}

// uidLength is how many characters of the cluster's UID ForClient includes.
const uidLength = 8

// ForClient formats an id floor (see Stamp.Floor) for clients. The text includes the start of the cluster's UID, because the
// number means nothing in another cluster.
func ForClient(uid string, floor uint64) string {
	return uid[:min(len(uid), uidLength)] + "." + strconv.FormatUint(floor, 10)
}

// FromClient parses the id floor (see Stamp.Floor) in a client's request. For a floor from another cluster it returns a number
// above all message ids, so that the request is refused. Text that is not a floor, such as api.NoIDFloor, stands for the store's
// first message id.
func FromClient(uid, text string) uint64 {
	cluster, floor, found := strings.Cut(text, ".")
	switch {
	case !found:
		return 1
	case cluster != uid[:min(len(uid), uidLength)]:
		return math.MaxUint64
	}
	return max(1, number(floor))
}
