package console

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/internal/input/userinput"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// accessNames are indexed by client.Access.
var accessNames = []string{client.MayRead: "read", client.MayWrite: "write", client.MayReadWrite: "read and write"}

// keysOf describes the keys of a permission.
func keysOf(p *kvpb.Permission) string {
	switch key, end := string(p.GetKey()), string(p.GetRangeEnd()); {
	case end == "":
		return "the key " + key
	case key == "\x00" && keyspace.Unbounded(end):
		return "all keys"
	case keyspace.Unbounded(end):
		return "keys from " + key + " on"
	case end == endOf(key):
		return "the prefix " + key
	default:
		return "keys from " + key + " to before " + end
	}
}

func permissionsOf(r *kvpb.Role) (lines []string) {
	for _, p := range r.GetPermissions() {
		lines = append(lines, accessNames[p.GetAccess()]+" "+keysOf(p))
	}
	return lines
}

func usersOf(all *kvpb.AuthListResponse) map[string][]string {
	byRole := map[string][]string{}
	for _, u := range all.GetUsers() {
		for _, role := range u.GetRoles() {
			byRole[role] = append(byRole[role], u.GetName())
		}
	}
	return byRole
}

func rolesTable(v *visit, r *rights) (*table, error) {
	if v.query("role") != "" {
		return permissionsTable(v, r)
	}
	all, err := accounts(v, r)
	t := accountsTable(r, "Roles", action{Name: "New role", Href: "/add-role"}, column{Name: "Name"}, column{Name: "May"}, column{Name: "Users"})
	if r.root {
		t.Text = "The built-in role root may do everything."
	}
	users := usersOf(all)
	for _, role := range all.GetRoles() {
		name := role.GetName()
		row := tableRow{Link: href("/roles", "role", name), Cells: []cell{{name}, few(permissionsOf(role)), few(users[name])}}
		if r.root {
			row.Actions = []action{{Name: "Permissions", Href: row.Link}, {"Delete", href("/delete-role", "role", name), true}}
		}
		t.Rows = append(t.Rows, row)
	}
	return t, err
}

func permissionsTable(v *visit, r *rights) (*table, error) {
	name := v.query("role")
	role, err := v.Role(v.ctx, name)
	t := &table{Title: "Permissions", Subject: name, Columns: []column{{Name: "Keys"}, {Name: "Access"}}, Empty: "This role has no permissions."}
	if r.root {
		t.Actions = []action{{Name: "Grant access", Href: href("/grant", "role", name)}}
	}
	for _, p := range role.GetPermissions() {
		row := tableRow{Cells: []cell{{keysOf(p)}, {accessNames[p.GetAccess()]}}}
		if r.root {
			row.Actions = []action{{"Revoke", href("/revoke-access", "role", name, "key", string(p.GetKey()), "end", string(p.GetRangeEnd())), true}}
		}
		t.Rows = append(t.Rows, row)
	}
	return t, err
}

// role reads the role that the URL names.
func (f *formView) role(v *visit) (*kvpb.Role, error) {
	if f.Subject == "" {
		return nil, badRequest("The URL is missing a role.")
	}
	return v.Role(v.ctx, f.Subject)
}

var addRoleForm = form{
	Title: "New role", Text: "Next, grant it access to keys.", Button: "Create role", Back: "/roles", Fields: []field{{Name: "name", Label: "Name", warning: userinput.NameWarning}},
	load: func(v *visit, f *formView) error {
		f.confirm(func() error {
			err := f.changeUsers(v, client.AddRole(f.get("name")))
			if err == nil {
				f.Back = href("/roles", "role", f.get("name"))
			}
			return err
		})
		return nil
	},
}

var deleteRoleForm = form{
	Title: "Delete this role?", Text: "Its users lose its permissions.", Button: "Delete role", Danger: true, Back: "/roles", About: "role",
	load: func(v *visit, f *formView) error {
		role, err := f.role(v)
		if err != nil {
			return err
		}
		all, err := v.Users(v.ctx)
		if err != nil {
			return err
		}
		users := usersOf(all)[role.GetName()]
		f.fact("Users", few(users)...)
		f.fact("May", few(permissionsOf(role))...)
		f.confirm(func() error { return f.changeUsers(v, client.DeleteRole(role.GetName())) }, users, permissionsOf(role))
		return nil
	},
}

// The ways in which a grant selects keys.
const (
	matchPrefix = "prefix"
	matchKey    = "one key"
	matchRange  = "range"
	matchAll    = "all keys"
)

var grantForm = form{
	Title: "Grant access", Text: "This replaces the role's permission for exactly the same keys.", Button: "Grant access", Back: "/roles", About: "role",
	Fields: []field{
		{Name: "access", Label: "Access", Type: fieldOneOf, Options: accessNames},
		{Name: "match", Label: "To", Type: fieldOneOf, Options: []string{matchPrefix, matchKey, matchRange, matchAll}},
		{Name: "key", Label: "Prefix or key", Hint: "For example, /app/. For a range, its first key.", warning: userinput.SelectionWarning},
		{Name: "end", Label: "End of the range", Hint: "Exclusive. Empty means no end.", warning: userinput.SelectionWarning},
	},
	load: func(v *visit, f *formView) error {
		role, err := f.role(v)
		if err != nil {
			return err
		}
		f.Back = href("/roles", "role", role.GetName())
		f.fact("May now", few(permissionsOf(role))...)
		f.initial("access", accessNames[client.MayRead])
		f.initial("match", matchPrefix)
		if f.get("match") == matchKey && strings.HasSuffix(f.get("key"), "/") {
			f.warn(fmt.Sprintf("%q is a single key here: select %q for all keys that begin with it", f.get("key"), matchPrefix))
		}
		f.confirm(func() error {
			match, key, end := f.get("match"), f.get("key"), f.get("end")
			keys, known := map[string]client.Span{matchPrefix: client.Prefix(key), matchKey: client.Key(key), matchRange: client.Interval(key, end), matchAll: client.All()}[match]
			access := slices.Index(accessNames, f.get("access"))
			switch {
			case !known || access < 0:
				return badRequest("Select the access and the keys.")
			case (key == "") != (match == matchAll): // an empty key or an ignored one would grant more than was meant
				return badRequest(`Either enter a prefix or key, or select "all keys".`)
			case end != "" && match != matchRange:
				return badRequest("Only a range has an end.")
			}
			return f.changeUsers(v, client.GrantSpan(role.GetName(), client.Access(access), keys))
		}, permissionsOf(role))
		return nil
	},
}

var revokeAccessForm = form{
	Title: "Revoke this permission?", Text: "This ends the connections, watches and waiting locks that depend on it.", Button: "Revoke permission", Danger: true, Back: "/roles", About: "role",
	load: func(v *visit, f *formView) error {
		role, err := f.role(v)
		if err != nil {
			return err
		}
		f.Back = href("/roles", "role", role.GetName())
		key, end := v.query("key"), v.query("end")
		for _, p := range role.GetPermissions() {
			if string(p.GetKey()) == key && string(p.GetRangeEnd()) == end {
				f.fact("May", accessNames[p.GetAccess()]+" "+keysOf(p))
				keys := client.Interval(key, end)
				if end == "" {
					keys = client.Key(key)
				}
				f.confirm(func() error { return f.changeUsers(v, client.RevokeSpan(role.GetName(), keys)) }, p.GetAccess())
				return nil
			}
		}
		return notFound("The role does not have this permission.")
	},
}
