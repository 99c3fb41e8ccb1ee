package accesscmd

import (
	"maps"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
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
	enabled               bool            // authentication is enabled
	protected             []string        // users who are never deleted, and not changed while authentication is enabled
	samePassword          map[string]bool // the users whose password is known to be the file's
	logf                  func(format string, args ...any)
	// Revocations are applied before grants, so no intermediate state allows more than the old or the new permissions do.
	revocations, grants []step
}

func newStep(change *client.AuthChange, verb, name string, args ...string) step {
	return step{change: change, line: strings.Join(append([]string{verb, subcommand.KeyText(name)}, args...), " ")}
}

// compare fills the plan.
func (p *authPlan) compare(file *authFile, current *kvpb.AuthListResponse) error {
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
		if r.Name != rootName {
			p.compareRole(r, roles[r.Name])
		} else if len(r.Permissions) > 0 {
			return api.Errorf(api.KindBadRequest, "%s: the role root always permits everything, and cannot be limited: remove it from the file, or rename it", r.Place)
		}
	}
	for _, u := range file.Users {
		for _, role := range u.Roles {
			if !remains[role.Text] {
				return errorAt(role, "there is no role %q in the file", role.Text)
			}
		}
		if err := p.compareUser(u, users[u.Name]); err != nil {
			return err
		}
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

func (p *authPlan) compareRole(want fileRole, have *kvpb.Role) {
	name := want.Name
	if have == nil {
		p.grants = append(p.grants, newStep(client.AddRole(name), "role add", name))
	}
	others := slices.Clone(have.GetPermissions())
	for _, wanted := range want.Permissions {
		change := &client.AuthChange{Change: &kvpb.AuthChange_Grant{Grant: &kvpb.RolePermission{Role: name, Permission: wanted}}}
		grant := newStep(change, "role grant", name, strings.ToLower(wanted.GetAccess().String()), keysOf(wanted))
		i := indexRange(others, wanted)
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
		if !canExpress(old) {
			p.logf("warning: %s: the role %s loses its permission for %s, which the file cannot express: keep it in a role that is not in the file",
				want.Place, subcommand.KeyText(name), keysOf(old))
		}
		change := &client.AuthChange{Change: &kvpb.AuthChange_Revoke{Revoke: &kvpb.RolePermission{Role: name, Permission: old}}}
		p.revocations = append(p.revocations, newStep(change, "role revoke", name, keysOf(old)))
	}
}

// compareUser adds the steps for one user. It fails if that user is protected and differs from the file.
func (p *authPlan) compareUser(want fileUser, have *kvpb.User) error {
	name := want.Name
	protected := p.enabled && slices.Contains(p.protected, name)
	before := len(p.revocations) + len(p.grants)
	login := &client.Login{Name: name, Nkeys: have.GetNkeys()}
	switch {
	case have == nil:
		p.grants = append(p.grants, step{client.AddUser(login), "user add " + subcommand.KeyText(name), want.Password})
	case have.GetNoPassword() && want.Password == "":
	case protected && !p.samePassword[name]:
		return errProtected(want, "password", "kvorum user passwd")
	case !p.samePassword[name], p.resetPasswords && !protected:
		p.revocations = append(p.revocations, step{client.SetLogin(login), "user passwd " + subcommand.KeyText(name), want.Password})
	}
	p.compareUserRoles(want, have)
	if protected && len(p.revocations)+len(p.grants) > before {
		return errProtected(want, "roles", "kvorum user grant or revoke")
	}
	return nil
}

func errProtected(u fileUser, what, commands string) error {
	return api.Errorf(api.KindBadRequest, "%s: auth apply does not change the %s of root or its own user, and nothing was changed: use %s first, or remove %s from the file",
		u.Place, what, commands, subcommand.KeyText(u.Name))
}

func (p *authPlan) compareUserRoles(want fileUser, have *kvpb.User) {
	name := want.Name
	others := slices.Clone(have.GetRoles())
	for _, role := range want.Roles {
		if i := slices.Index(others, role.Text); i >= 0 {
			others = slices.Delete(others, i, i+1)
		} else {
			p.grants = append(p.grants, newStep(client.GrantRole(name, role.Text), "user grant", name, subcommand.KeyText(role.Text)))
		}
	}
	for _, role := range others {
		if name != rootName || role != rootName { // root has that role even if the file omits it
			p.revocations = append(p.revocations, newStep(client.RevokeRole(name, role), "user revoke", name, subcommand.KeyText(role)))
		}
	}
}
