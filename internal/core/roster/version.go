package roster

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/libs/api"
)

// The cluster versions that the state machine's limits and the timers of leases compare with. New checks name a capability.
const (
	Version2 = uint32(capability.ClusterUID)
	Version3 = uint32(capability.RevisionMetadata)
	Version5 = uint32(capability.ElapsedTime)
	Version6 = uint32(capability.LargeDeletes)
)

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
	case to.Version != r.Version+1 || to.Version > Unreleased:
		return api.Errorf(api.KindBadRequest, "cluster version %d cannot follow %d", to.Version, r.Version)
	case to.Changes != r.Changes:
		return api.Errorf(api.KindUnavailable, "the members have changed since they confirmed cluster version %d", to.Version)
	}
	r.Version = to.Version
	if r.Version == uint32(capability.ClusterUID) {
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
