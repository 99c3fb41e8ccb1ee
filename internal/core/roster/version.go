package roster

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/libs/api"
)

// Version2 is the cluster version that introduced the cluster's UID. A feature that
// requires it is refused while the roster of the state has a lower version.
const Version2 = 2

// Version3 is the cluster version that introduced the time, author and note of revisions,
// retention rules and buckets.
const Version3 = 3

// Version4 is the cluster version that corrects what some commands of version 3 do to the
// state. Entries written below it keep their meaning.
const Version4 = 4

// Version5 is the cluster version that introduced the recorded elapsed time, with which a new leader continues the timers of
// leases and TTLs, and requests larger than api.MaxRequestBytes.
const Version5 = 5

// Version6 is the cluster version that introduced quotas, limits of users, the minimum lifetime of message
// ids, and deletes of large ranges.
const Version6 = 6

// Version7 is the cluster version that introduced:
//
//   - transactions that put and delete the same key, and dry runs
//   - leases with more than api.MaxLeaseKeys keys
//   - an allowance for the keys of locks above a quota's limit of history
//   - puts that return a key to the ownership of its bucket
//   - a separate count of the markers of expired keys, which a bucket can hide
//   - the removal of purged values from remembered replies by the purges of buckets
const Version7 = 7

// Version8 is the cluster version from which on:
//
//   - commands carry command.Command.IdFloor, and the auth revision of their sender's login
//   - all members announce their cluster on their NATS routes
//   - a node can join while there is a standby
const Version8 = 8

// Require returns an error of kind unavailable if r has a lower version than a feature
// needs. feature is the subject of the message, such as "a note".
func Require(r *command.Roster, version uint32, feature string) error {
	if r.GetVersion() >= version {
		return nil
	}
	return api.Errorf(api.KindUnavailable, "%s needs cluster version %d: upgrade all nodes", feature, version)
}

// uidBytes is the length of a cluster's UID before hex encoding.
const uidBytes = 16

// NextVersion returns the change that raises r by one version. ready lists the members
// that are known to support that version; it must cover all members of r.
//
// Version 1 is entered with a Found change, which records the members. Later versions are entered with a Raise change, a field
// that programs of version 1 cannot decode. That makes those programs stop at the entry. If Found were used instead, they would
// reject the change and continue with a different state.
func NextVersion(r, ready *command.Roster) (*command.Change, error) {
	if r.GetVersion() == 0 {
		first := proto.CloneOf(ready)
		first.Version = 1
		return &command.Change{Change: &command.Change_Found{Found: first}}, nil
	}
	for _, m := range r.Members {
		if Find(ready, m.Id) == nil {
			return nil, api.Errorf(api.KindUnavailable, "member %016x has not confirmed cluster version %d", m.Id, r.Version+1)
		}
	}
	return &command.Change{Change: &command.Change_Raise{Raise: &command.Raise{Version: r.Version + 1, Changes: r.Changes}}}, nil
}

// raiseVersion applies a Raise. It fails if the roster has changed since the members
// were asked, because a new member may run an older program.
func raiseVersion(r *command.Roster, to *command.Raise) error {
	switch {
	case to.Version != r.Version+1 || to.Version > Version:
		return api.Errorf(api.KindBadRequest, "cluster version %d cannot follow %d", to.Version, r.Version)
	case to.Changes != r.Changes:
		return api.Errorf(api.KindUnavailable, "the members have changed since they confirmed cluster version %d", to.Version)
	}
	r.Version = to.Version
	if r.Version == Version2 {
		r.Uid = uid(r.Members)
	}
	return nil
}

// uid derives a cluster's UID from its members. Their incarnations are random numbers drawn for each data directory, so two
// clusters whose members have the same names get different UIDs.
func uid(members []*command.Member) string {
	var b []byte
	for _, m := range members {
		b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, m.Id), m.Incarnation)
	}
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:uidBytes])
}
