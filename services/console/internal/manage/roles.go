package manage

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
	"github.com/kvorum/kvorum/services/console/internal/page"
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
	case end == page.EndOf(key):
		return "the prefix " + key
	default:
		return "keys from " + key + " to before " + end
	}
}

func permissionsOf(r *kvpb.Role) (lines []string) {
	if r.GetName() == page.RootRole {
		lines = append(lines, "do everything")
	}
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

func RolesTable(v *page.Visit, r *page.Rights) (*page.Table, error) {
	if v.Query("role") != "" {
		return permissionsTable(v, r)
	}
	all, err := accounts(v, r)
	t := accountsTable(r, "Roles", page.Action{Name: "New role", Href: "/add-role"}, page.Column{Name: "Name"}, page.Column{Name: "May"}, page.Column{Name: "Users"})
	if r.Root {
		t.Text = "The built-in role root may do everything."
	}
	users := usersOf(all)
	for _, role := range all.GetRoles() {
		name := role.GetName()
		row := page.Row{Link: page.Href("/roles", "role", name), Cells: []page.Cell{{name}, page.Few(permissionsOf(role)), page.Few(users[name])}}
		if r.Root {
			row.Actions = []page.Action{{Name: "Permissions", Href: row.Link}, {Name: "Delete", Href: page.Href("/delete-role", "role", name), Danger: true}}
		}
		t.Rows = append(t.Rows, row)
	}
	return t, err
}

func permissionsTable(v *page.Visit, r *page.Rights) (*page.Table, error) {
	name := v.Query("role")
	role, err := v.Role(v.Ctx, name)
	t := &page.Table{Title: "Permissions", Subject: name, Columns: []page.Column{{Name: "Keys"}, {Name: "Access"}}, Empty: "This role has no permissions."}
	if name == page.RootRole {
		t.Text, t.Empty = "This role may do everything.", "It needs no permissions."
	} else if r.Root {
		t.Actions = []page.Action{{Name: "Grant access", Href: page.Href("/grant", "role", name)}}
	}
	for _, p := range role.GetPermissions() {
		row := page.Row{Cells: []page.Cell{{keysOf(p)}, {accessNames[p.GetAccess()]}}}
		if r.Root {
			row.Actions = []page.Action{{Name: "Revoke", Href: page.Href("/revoke-access", "role", name, "key", string(p.GetKey()), "end", string(p.GetRangeEnd())), Danger: true}}
		}
		t.Rows = append(t.Rows, row)
	}
	return t, err
}

// loadRole reads the role that the URL names.
func loadRole(v *page.Visit, f *page.FormView) (*kvpb.Role, error) {
	if f.Subject == "" {
		return nil, page.BadRequest("The URL is missing a role.")
	}
	return v.Role(v.Ctx, f.Subject)
}

var AddRoleForm = page.Form{
	Title: "New role", Text: "Next, grant it access to keys.", Button: "Create role", Back: "/roles", Fields: []page.Field{{Name: "name", Label: "Name", Warning: input.NameWarning}},
	Load: func(v *page.Visit, f *page.FormView) error {
		f.Confirm(func() error {
			err := changeUsers(v, f, client.AddRole(f.Get("name")))
			if err == nil {
				f.Back = page.Href("/roles", "role", f.Get("name"))
			}
			return err
		})
		return nil
	},
}

var DeleteRoleForm = page.Form{
	Title: "Delete this role?", Text: "Its users lose its permissions.", Button: "Delete role", Danger: true, Back: "/roles", About: "role",
	Load: func(v *page.Visit, f *page.FormView) error {
		role, err := loadRole(v, f)
		if err != nil {
			return err
		}
		all, err := v.Users(v.Ctx)
		if err != nil {
			return err
		}
		users := usersOf(all)[role.GetName()]
		f.Fact("Users", page.Few(users)...)
		f.Fact("May", page.Few(permissionsOf(role))...)
		f.Confirm(func() error { return changeUsers(v, f, client.DeleteRole(role.GetName())) }, users, permissionsOf(role))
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

var GrantForm = page.Form{
	Title: "Grant access", Text: "This replaces the role's permission for exactly the same keys.", Button: "Grant access", Back: "/roles", About: "role",
	Fields: []page.Field{
		{Name: "access", Label: "Access", Type: page.FieldOneOf, Options: accessNames},
		{Name: "match", Label: "To", Type: page.FieldOneOf, Options: []string{matchPrefix, matchKey, matchRange, matchAll}},
		{Name: "key", Label: "Prefix or key", Hint: "For example, /app/. For a range, its first key."},
		{Name: "end", Label: "End of the range", Hint: "Exclusive.", Warning: input.SelectionWarning},
		{Name: literalField.Name, Label: literalLabel + ", or let the range have no end", Type: page.FieldCheckbox},
	},
	Load: func(v *page.Visit, f *page.FormView) error {
		role, err := loadRole(v, f)
		if err != nil {
			return err
		}
		f.Back = page.Href("/roles", "role", role.GetName())
		f.Fact("May now", page.Few(permissionsOf(role))...)
		f.Initial("access", accessNames[client.MayRead])
		f.Initial("match", matchPrefix)
		checkGrant(f)
		f.Confirm(func() error {
			match, key, end := f.Get("match"), f.Get("key"), f.Get("end")
			keys, known := map[string]client.Span{matchPrefix: client.Prefix(key), matchKey: client.Key(key), matchRange: client.Interval(key, end), matchAll: client.All()}[match]
			access := slices.Index(accessNames, f.Get("access"))
			switch {
			case !known || access < 0:
				return page.BadRequest("Select the access and the keys.")
			case (key == "") != (match == matchAll): // an empty key or an ignored one would grant more than was meant
				return f.FieldError("key", "either enter one, or select %q", matchAll)
			case end != "" && match != matchRange:
				return f.FieldError("end", "leave it empty, or select %q", matchRange)
			}
			return changeUsers(v, f, client.GrantSpan(role.GetName(), client.Access(access), keys))
		}, permissionsOf(role))
		return nil
	},
}

// checkGrant refuses, or warns of, keys that are probably not those that the visitor means.
func checkGrant(f *page.FormView) {
	match, key := f.Get("match"), f.Get("key")
	switch {
	case key == "": // the action refuses it, unless "all keys" is selected
	case match == matchPrefix:
		checkPrefix(f, "key")
	case match == matchRange && f.Get("end") == "" && !f.Has(literalField.Name):
		f.Refuse(f.FieldError("end", "without it, the range has all keys from %q on. Enter it, or select the checkbox below it", key))
	default:
		f.Warn(input.SelectionWarning(key))
		if match == matchKey && strings.HasSuffix(key, "/") {
			f.Warn(fmt.Sprintf("%q is a single key here: select %q for all keys that begin with it", key, matchPrefix))
		}
	}
}

var RevokeAccessForm = page.Form{
	Title: "Revoke this permission?", Text: "This ends the connections, watches and waiting locks that depend on it.", Button: "Revoke permission", Danger: true, Back: "/roles", About: "role",
	Load: func(v *page.Visit, f *page.FormView) error {
		role, err := loadRole(v, f)
		if err != nil {
			return err
		}
		f.Back = page.Href("/roles", "role", role.GetName())
		key, end := v.Query("key"), v.Query("end")
		for _, p := range role.GetPermissions() {
			if string(p.GetKey()) == key && string(p.GetRangeEnd()) == end {
				f.Fact("May", accessNames[p.GetAccess()]+" "+keysOf(p))
				keys := client.Interval(key, end)
				if end == "" {
					keys = client.Key(key)
				}
				f.Confirm(func() error { return changeUsers(v, f, client.RevokeSpan(role.GetName(), keys)) }, p.GetAccess())
				return nil
			}
		}
		return page.NotFound("The role does not have this permission.")
	},
}
