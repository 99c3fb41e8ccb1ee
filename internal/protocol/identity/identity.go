// Package identity decides which NATS servers may be connected by routes. A restored cluster can have the same secret, token and
// node names as the original, so only the cluster UID tells the two apart. Every server announces an Identity on each route, and
// closes a route to another cluster before it accepts a message from that route. See
// docs/internals/decisions/0048-routes-name-their-cluster.md.
package identity

import (
	"fmt"
	"strconv"
	"strings"
)

// Kind is the role of a server.
type Kind string

// The kinds of servers.
const (
	Unannounced Kind = "" // a server of release 0.6.0 or earlier, which is always refused
	Node        Kind = "node"
	FanOut      Kind = "fanout"
	Local       Kind = "local" // a route inside a node's process
)

// announcedFrom is the cluster version from which every member announces its Identity on its routes.
const announcedFrom = 8

// Identity is what a server knows of its cluster.
type Identity struct {
	Kind    Kind
	UID     string // empty while it is unknown
	Version uint32 // the cluster version
	// RestoredAt is when the cluster was restored from a backup, in Unix milliseconds; 0 if never, or by an earlier release.
	RestoredAt int64
}

const subjectPrefix = "kvcluster"

// Subject encodes the identity as kvcluster.KIND.UID.VERSION.RESTORED_AT, with a dash before the UID, which may be empty.
func (i Identity) Subject() string {
	return fmt.Sprintf("%s.%s.-%s.%d.%d", subjectPrefix, i.Kind, i.UID, i.Version, i.RestoredAt)
}

// Parse finds an identity among subjects. It ignores further tokens, which a later release may add.
func Parse(subjects []string) Identity {
	for _, subject := range subjects {
		t := strings.Split(subject, ".")
		if len(t) < 5 || t[0] != subjectPrefix {
			continue
		}
		version, versionErr := strconv.ParseUint(t[3], 10, 32)
		restoredAt, err := strconv.ParseInt(t[4], 10, 64)
		if versionErr == nil && err == nil {
			return Identity{Kind(t[1]), strings.TrimPrefix(t[2], "-"), uint32(version), restoredAt}
		}
	}
	return Identity{}
}

// Differs reports whether both servers know their cluster's UID, and the UIDs differ.
func (i Identity) Differs(other Identity) bool {
	return i.UID != "" && other.UID != "" && i.UID != other.UID
}

// AllAnnounce reports whether no node of an earlier release can be a member of the cluster.
func (i Identity) AllAnnounce() bool { return i.Version >= announcedFrom }

// Excludes reports whether another node cannot belong to this server's cluster.
func (i Identity) Excludes(node Identity) bool {
	return i.Differs(node) || (i.AllAnnounce() && node.Kind == Unannounced)
}

// Source tells a bus which cluster its server belongs to. Its methods must not block, and must not call the bus.
type Source interface {
	// Announced returns the server's identity. A change takes effect at once, and other servers learn of it with the
	// next change of the routes.
	Announced() Identity
	// Met is called with another server's identity before the route to that server is checked. A server that belongs to no
	// cluster yet can then adopt the other server's cluster.
	Met(other Identity)
}

// Contact is a server that has a valid secret, but whose route was closed because it belongs to another cluster or is too old.
type Contact struct {
	Identity
	Name string
	Host string // its IP address
}
