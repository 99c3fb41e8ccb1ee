package backupcmd

import (
	"io"
	"testing"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// etcd 3.4 can store several permissions for one range, which add up. etcddb writes no such database.
func TestPermissionsOfOneRangeAddUp(t *testing.T) {
	auth := &kvpb.BackupAuth{}
	for _, access := range []kvpb.Permission_Access{kvpb.Permission_READ, kvpb.Permission_WRITE} {
		grant := &kvpb.RolePermission{Role: "app", Permission: &kvpb.Permission{Access: access, Key: []byte("/a")}}
		auth.Changes = append(auth.Changes, &kvpb.AuthChange{Change: &kvpb.AuthChange_Grant{Grant: grant}})
	}
	if got := normalizePermissions(auth, io.Discard).Changes; len(got) != 1 || got[0].GetGrant().GetPermission().GetAccess() != kvpb.Permission_READWRITE {
		t.Errorf("the role is %v", got)
	}
}
