package backupcmd

import (
	"bytes"
	"fmt"
	"io"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// normalizePermissions converts the users and roles from an etcd cluster into the form that Kvorum accepts, with the same rights.
// etcd 3.4 stores permissions for empty ranges, which grant nothing and are dropped here. It can also store several permissions
// for one range, which are merged here.
func normalizePermissions(a *kvpb.BackupAuth, warnings io.Writer) *kvpb.BackupAuth {
	if a == nil {
		return nil
	}
	type roleRange struct{ role, key, end string }
	granted := map[roleRange]*kvpb.Permission{}
	out := &kvpb.BackupAuth{Revision: a.Revision}
	for _, c := range a.Changes {
		if g := c.GetGrant(); g != nil {
			p := g.Permission
			if emptyRange(p) {
				fmt.Fprintf(warnings, "kvorum: role %q: skipping the permission for the empty range [%q, %q), which grants nothing\n", g.Role, p.Key, p.RangeEnd)
				continue
			}
			r := roleRange{g.Role, string(p.Key), string(p.RangeEnd)}
			if first := granted[r]; first != nil {
				if first.Access != p.Access {
					first.Access = kvpb.Permission_READWRITE
				}
				continue
			}
			granted[r] = p
		}
		out.Changes = append(out.Changes, c)
	}
	return out
}

// emptyRange reports whether a permission covers no key in etcd. In etcd's permissions, an empty key sorts after all other keys.
func emptyRange(p *kvpb.Permission) bool {
	bounded := len(p.RangeEnd) > 0 && !bytes.Equal(p.RangeEnd, []byte{0})
	return len(p.Key) == 0 || (bounded && bytes.Compare(p.Key, p.RangeEnd) >= 0)
}
