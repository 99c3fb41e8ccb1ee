package auth_test

import (
	"testing"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestBackupNeedsTheRoleAndReadAccess(t *testing.T) {
	s := auth.NewState()
	s.Settings.Enabled = true
	readAll := []*kvpb.Permission{{Access: kvpb.Permission_READ, Key: []byte{0}, RangeEnd: []byte{0}}}
	s.Roles["backup"] = &command.AuthRole{Name: "backup", Permissions: readAll}
	s.Roles[auth.BackupRole] = &command.AuthRole{Name: auth.BackupRole}
	for _, c := range []struct {
		roles         []string
		backup, write bool
	}{
		{[]string{auth.Root}, true, true},
		{[]string{"backup", auth.BackupRole}, true, false},
		{[]string{"backup"}, false, false},
		{[]string{auth.BackupRole}, false, false},
	} {
		u := &command.AuthUser{Id: 1, Name: "u", Roles: c.roles}
		s.Users[u.Name] = u
		v := auth.NewView(s)
		backup := v.Permit(auth.ID(u), auth.Needs(&kvpb.BackupRequest{}, false), nil)
		write := v.Permit(auth.ID(u), auth.Needs(&kvpb.PutRequest{Key: []byte("/a")}, false), nil)
		if (backup == nil) != c.backup || (write == nil) != c.write {
			t.Errorf("%v: backup: %v; write: %v", c.roles, backup, write)
		}
	}
}
