package access

import (
	"maps"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/authfile"
	"github.com/kvorum/kvorum/tools/kvorum/internal/command"
)

// step is one change of users or roles, with the line that describes it. The password is kept outside change, so that change can
// be printed.
type step struct {
	change         *client.AuthChange
	line, password string
}

// authPlan has the changes that make users and roles match a file.
type authPlan struct {
	prune, resetPasswords bool
	protected             []string // users who are never changed
	logf                  func(format string, args ...any)
	// Revocations are applied before grants, so no intermediate state allows more than the old or the new permissions do.
	revocations, grants []step
}

func newStep(change *client.AuthChange, verb, name string, args ...string) step {
	return step{change: change, line: strings.Join(append([]string{verb, command.KeyText(name)}, args...), " ")}
}

// compare fills the plan.
func (p *authPlan) compare(file *authfile.File, current *kvpb.AuthListResponse) error {
	users, roles := map[string]*kvpb.User{}, map[string]*kvpb.Role{}
	for _, u := range current.GetUsers() {
		users[u.GetName()] = u
	}
	remains := map[string]bool{rootName: true} // the roles that exist afterwards
	for _, r := range current.GetRoles() {
		roles[r.GetName()] = r
		remains[r.GetName()] = !p.prune || r.GetName() == rootName
	}
	for _, name := range p.protected {
		for _, role := range users[name].GetRoles() { // deleting one of these roles would change a protected user
			remains[role] = true
		}
	}
	for _, r := range file.Roles {
		remains[r.Name] = true
		p.compareRole(r, roles[r.Name])
	}
	for _, u := range file.Users {
		for _, role := range u.Roles {
			if !remains[role.Text] {
				return authfile.Errorf(role, "there is no role %q in the file", role.Text)
			}
		}
		p.compareUser(u, users[u.Name])
		delete(users, u.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(users)) {
		if p.prune && !slices.Contains(p.protected, name) {
			p.revocations = append(p.revocations, newStep(client.DeleteUser(name), "user delete", name))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(roles)) {
		if !remains[name] {
			p.revocations = append(p.revocations, newStep(client.DeleteRole(name), "role delete", name))
		}
	}
	return nil
}

func (p *authPlan) compareRole(want authfile.Role, have *kvpb.Role) {
	name := want.Name
	if name == rootName {
		p.logf("%s: skipped, because the role root always permits everything", want.Place)
		return
	}
	if have == nil {
		p.grants = append(p.grants, newStep(client.AddRole(name), "role add", name))
	}
	others := slices.Clone(have.GetPermissions())
	for _, wanted := range want.Permissions {
		change := &client.AuthChange{Change: &kvpb.AuthChange_Grant{Grant: &kvpb.RolePermission{Role: name, Permission: wanted}}}
		grant := newStep(change, "role grant", name, strings.ToLower(wanted.GetAccess().String()), keysOf(wanted))
		i := authfile.IndexRange(others, wanted)
		switch {
		case i >= 0 && others[i].GetAccess() == wanted.GetAccess():
		case i >= 0 && others[i].GetAccess() == client.MayReadWrite: // this grant only reduces access
			p.revocations = append(p.revocations, grant)
		case i >= 0 && wanted.GetAccess() == client.MayReadWrite:
			p.grants = append(p.grants, grant)
		default: // a new range, or a switch between read and write, whose old permission is revoked below
			p.grants = append(p.grants, grant)
			continue
		}
		others = slices.Delete(others, i, i+1)
	}
	for _, old := range others {
		if !authfile.CanExpress(old) {
			p.logf("warning: %s: the role %s loses its permission for %s, which the file cannot express: keep it in a role that is not in the file",
				want.Place, command.KeyText(name), keysOf(old))
		}
		change := &client.AuthChange{Change: &kvpb.AuthChange_Revoke{Revoke: &kvpb.RolePermission{Role: name, Permission: old}}}
		p.revocations = append(p.revocations, newStep(change, "role revoke", name, keysOf(old)))
	}
}

func (p *authPlan) compareUser(want authfile.User, have *kvpb.User) {
	name := want.Name
	login := &client.Login{Name: name, Nkeys: have.GetNkeys()}
	switch {
	case slices.Contains(p.protected, name):
		p.logf("%s: skipped, because auth apply never changes root or its own user", want.Place)
		return
	case have == nil:
		p.grants = append(p.grants, step{client.AddUser(login), "user add " + command.KeyText(name), want.Password})
	case have.GetNoPassword() && want.Password == "":
	case p.resetPasswords:
		p.revocations = append(p.revocations, step{client.SetLogin(login), "user passwd " + command.KeyText(name), want.Password})
	case have.GetNoPassword() || want.Password == "":
		p.logf("%s: only --reset-passwords adds or removes the password of an existing user", want.Place)
	}
	others := slices.Clone(have.GetRoles())
	for _, role := range want.Roles {
		if i := slices.Index(others, role.Text); i >= 0 {
			others = slices.Delete(others, i, i+1)
		} else {
			p.grants = append(p.grants, newStep(client.GrantRole(name, role.Text), "user grant", name, command.KeyText(role.Text)))
		}
	}
	for _, role := range others {
		p.revocations = append(p.revocations, newStep(client.RevokeRole(name, role), "user revoke", name, command.KeyText(role)))
	}
}
