package auth

import (
	"slices"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// rights are the combined permissions of a user's roles.
type rights struct {
	root, backup bool
	read, writes keyspace.Set
}

func (s *State) rights(roles []string) *rights {
	r := &rights{root: slices.Contains(roles, Root), backup: slices.Contains(roles, BackupRole)}
	for _, name := range roles {
		for _, p := range s.Roles[name].GetPermissions() {
			if p.Access != kvpb.Permission_WRITE {
				r.read = append(r.read, keyspace.Accessed(p.Key, p.RangeEnd))
			}
			if p.Access != kvpb.Permission_READ {
				r.writes = append(r.writes, keyspace.Accessed(p.Key, p.RangeEnd))
			}
		}
	}
	r.read, r.writes = keyspace.Merge(r.read), keyspace.Merge(r.writes)
	return r
}
