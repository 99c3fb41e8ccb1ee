// Package stamp records what was known when a request was sent, so that a copy which arrives late can be refused. It has no I/O
// and reads no clock. See docs/internals/decisions/0047-stamps.md.
//
// The store numbers its message ids from 1, and remembers those from its oldest one on. A floor is a number that no
// earlier copy of a write can be below. If the oldest remembered id is above a write's floor, and the write's own id
// is not found, the store cannot tell whether it has applied the write, and refuses it.
package stamp

import (
	"math"
	"strconv"
	"strings"
)

// Header carries a Stamp when a node passes a request on. A client that sets it can only make its request older.
const Header = "Request-Stamp"

// Stamp is what a node knew when it read a request from its client. A field that is 0 is unknown, and is not checked.
type Stamp struct {
	// Floor is the id floor that the node had from its leader.
	Floor uint64
	// AuthRevision is the revision of users and roles that all connections of the node complied with.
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

// Oldest returns the lower known value of each field.
func (s Stamp) Oldest(other Stamp) Stamp {
	lower := func(a, b uint64) uint64 {
		if a == 0 || b == 0 {
			return max(a, b)
		}
		return min(a, b)
	}
	return Stamp{lower(s.Floor, other.Floor), lower(s.AuthRevision, other.AuthRevision)}
}

// uidLength is how much of a cluster's UID a client's floor has.
const uidLength = 8

// ForClient returns a floor as clients get it. It names the cluster, since its number means nothing in another.
func ForClient(uid string, floor uint64) string {
	return uid[:min(len(uid), uidLength)] + "." + strconv.FormatUint(floor, 10)
}

// FromClient parses the floor in a client's request. For the floor of another cluster it returns a number above all ids, so that
// the request is refused. Text that is not a floor, such as api.NoIDFloor, stands for the first id of the store.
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
