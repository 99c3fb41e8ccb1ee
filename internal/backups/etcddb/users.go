package etcddb

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/authpb"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// ReadAuth returns only the users and roles of a database.
func ReadAuth(path string) (a *kvpb.BackupAuth, err error) {
	err = view(path, func(tx *bbolt.Tx) error {
		a, err = readAuth(tx)
		return err
	})
	return a, err
}

// readAuth returns the changes that recreate etcd's users and roles.
func readAuth(tx *bbolt.Tx) (*kvpb.BackupAuth, error) {
	a := &kvpb.BackupAuth{}
	add := func(c *kvpb.AuthChange) { a.Changes = append(a.Changes, c) }
	err := all(tx, bucketRoles, func(r *authpb.Role) {
		role := string(r.Name)
		add(&kvpb.AuthChange{Change: &kvpb.AuthChange_AddRole{AddRole: &kvpb.NameOnly{Name: role}}})
		for _, p := range r.KeyPermission {
			add(&kvpb.AuthChange{Change: &kvpb.AuthChange_Grant{Grant: &kvpb.RolePermission{Role: role, Permission: &kvpb.Permission{
				Access: kvpb.Permission_Access(p.PermType), Key: p.Key, RangeEnd: p.RangeEnd, // etcd and Kvorum use the same enum values
			}}}})
		}
	})
	if err != nil {
		return nil, err
	}
	err = all(tx, bucketUsers, func(u *authpb.User) {
		add(&kvpb.AuthChange{Change: &kvpb.AuthChange_AddUser{AddUser: &kvpb.Login{Name: string(u.Name), PasswordHash: u.Password}}})
		for _, role := range u.Roles {
			add(&kvpb.AuthChange{Change: &kvpb.AuthChange_GrantRole{GrantRole: &kvpb.UserRole{User: string(u.Name), Role: role}}})
		}
	})
	if err != nil {
		return nil, err
	}
	if b := tx.Bucket(bucketAuth); b != nil {
		if v := b.Get(authRevision); len(v) == 8 {
			a.Revision = binary.BigEndian.Uint64(v)
		}
		if string(b.Get(authEnabled)) == "\x01" {
			add(&kvpb.AuthChange{Change: &kvpb.AuthChange_Enable{Enable: &kvpb.Switch{}}})
		}
	}
	return a, nil
}

// all calls fn for each message in a bucket, which may be missing.
func all[M any, P interface {
	*M
	proto.Message
}](tx *bbolt.Tx, bucket []byte, fn func(P)) error {
	b := tx.Bucket(bucket)
	if b == nil {
		return nil
	}
	return b.ForEach(func(_, v []byte) error {
		m := P(new(M))
		if proto.Unmarshal(v, m) != nil {
			return ErrDamaged
		}
		fn(m)
		return nil
	})
}

// users holds the users and roles of a backup, in etcd's format.
type users struct {
	revision uint64
	enabled  bool
	users    map[string]*authpb.User
	roles    map[string]*authpb.Role
}

// begin discards all users and roles, and sets the auth revision.
func (u *users) begin(revision uint64) {
	*u = users{revision: revision, users: map[string]*authpb.User{}, roles: map[string]*authpb.Role{}}
}

// add applies the users and roles of a backup page. A nil argument means that they are unchanged.
func (u *users) add(a *kvpb.BackupAuth) error {
	if a != nil && !a.Continues {
		u.begin(a.Revision)
	}
	u.revision = max(u.revision, a.GetRevision())
	for _, c := range a.GetChanges() {
		if err := u.change(c); err != nil {
			return err
		}
	}
	return nil
}

// change applies one change of users or roles from a backup.
func (u *users) change(c *kvpb.AuthChange) error {
	switch c := c.Change.(type) {
	case *kvpb.AuthChange_AddRole:
		u.roles[c.AddRole.Name] = &authpb.Role{Name: []byte(c.AddRole.Name)}
		return nil
	case *kvpb.AuthChange_Grant:
		if r := u.roles[c.Grant.Role]; r != nil {
			p := c.Grant.Permission
			r.KeyPermission = append(without(r, p), &authpb.Permission{PermType: authpb.Permission_Type(p.GetAccess()), Key: p.GetKey(), RangeEnd: p.GetRangeEnd()})
			slices.SortStableFunc(r.KeyPermission, func(a, b *authpb.Permission) int { return bytes.Compare(a.Key, b.Key) })
			return nil
		}
	case *kvpb.AuthChange_Revoke:
		if r := u.roles[c.Revoke.Role]; r != nil {
			r.KeyPermission = without(r, c.Revoke.Permission)
			return nil
		}
	case *kvpb.AuthChange_DeleteRole:
		delete(u.roles, c.DeleteRole.Name)
		for _, who := range u.users {
			who.Roles = otherRoles(who, c.DeleteRole.Name)
		}
		return nil
	case *kvpb.AuthChange_AddUser:
		u.setLogin(c.AddUser)
		return nil
	case *kvpb.AuthChange_SetLogin:
		u.setLogin(c.SetLogin)
		return nil
	case *kvpb.AuthChange_DeleteUser:
		delete(u.users, c.DeleteUser.Name)
		return nil
	case *kvpb.AuthChange_GrantRole:
		if who := u.users[c.GrantRole.User]; who != nil {
			who.Roles = append(otherRoles(who, c.GrantRole.Role), c.GrantRole.Role)
			slices.Sort(who.Roles) // etcd finds a role by binary search
			return nil
		}
	case *kvpb.AuthChange_RevokeRole:
		if who := u.users[c.RevokeRole.User]; who != nil {
			who.Roles = otherRoles(who, c.RevokeRole.Role)
			return nil
		}
	case *kvpb.AuthChange_Enable:
		u.enabled = true
		return nil
	case *kvpb.AuthChange_Disable:
		u.enabled = false
		return nil
	case *kvpb.AuthChange_SetLimits: // etcd has no limits for users
		return nil
	}
	return fmt.Errorf("the backup has an unexpected change of users and roles: %T", c.Change)
}

func (u *users) setLogin(l *kvpb.Login) {
	u.users[l.Name] = &authpb.User{
		Name: []byte(l.Name), Password: l.PasswordHash, Roles: u.users[l.Name].GetRoles(), Options: &authpb.UserAddOptions{NoPassword: len(l.PasswordHash) == 0},
	}
}

// without returns the permissions of a role, without the one for the same range as p.
func without(r *authpb.Role, p *kvpb.Permission) []*authpb.Permission {
	return slices.DeleteFunc(r.KeyPermission, func(has *authpb.Permission) bool {
		return bytes.Equal(has.Key, p.GetKey()) && bytes.Equal(has.RangeEnd, p.GetRangeEnd())
	})
}

func otherRoles(who *authpb.User, role string) []string {
	return slices.DeleteFunc(who.Roles, func(has string) bool { return has == role })
}

func (u *users) write(tx *bbolt.Tx) error {
	for name, user := range u.users {
		if err := put(tx, bucketUsers, name, user); err != nil {
			return err
		}
	}
	for name, role := range u.roles {
		if err := put(tx, bucketRoles, name, role); err != nil {
			return err
		}
	}
	enabled := []byte{0}
	if u.enabled {
		enabled[0] = 1
	}
	b := tx.Bucket(bucketAuth)
	if err := b.Put(authEnabled, enabled); err != nil {
		return err
	}
	return b.Put(authRevision, binary.BigEndian.AppendUint64(nil, u.revision))
}

func put(tx *bbolt.Tx, bucket []byte, name string, m proto.Message) error {
	v, err := proto.Marshal(m)
	if err != nil {
		return err
	}
	return tx.Bucket(bucket).Put([]byte(name), v)
}
