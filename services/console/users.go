package console

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/input/userinput"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// accounts returns the users and roles that a visitor may see.
func accounts(v *visit, r *rights) (*kvpb.AuthListResponse, error) {
	if r.root {
		return v.Users(v.ctx)
	}
	return &kvpb.AuthListResponse{Users: []*kvpb.User{r.user}, Roles: r.roles}, nil
}

// accountsTable begins a table of users or roles.
func accountsTable(r *rights, title string, add action, columns ...column) *table {
	t := &table{Title: title, Columns: columns, Empty: "There are no " + strings.ToLower(title) + "."}
	if !r.enabled {
		t.Alert = "Authentication is disabled, so users and roles have no effect. Enable it with: kvorum auth enable"
	}
	if r.root {
		t.Actions = []action{add}
	} else {
		t.Text = "Without the role root, you see only your own."
	}
	return t
}

func usersTable(v *visit, r *rights) (*table, error) {
	all, err := accounts(v, r)
	t := accountsTable(r, "Users", action{Name: "New user", Href: "/add-user"}, column{Name: "Name"}, column{Name: "Roles"}, column{Name: "Logs in with"}, column{"Limits", "short"})
	for _, u := range all.GetUsers() {
		row := tableRow{Cells: []cell{{u.GetName()}, few(u.GetRoles()), {loginOf(u)}, limitsOf(u.GetLimits())}, Actions: []action{{Name: "Password", Href: href("/set-login", "user", u.GetName())}}}
		if r.root {
			row.Actions = append(row.Actions, action{Name: "Roles", Href: href("/set-roles", "user", u.GetName())})
		}
		if r.root && u.GetName() != rootRole {
			row.Actions = append(row.Actions, action{Name: "Limits", Href: href("/set-limits", "user", u.GetName())})
		}
		if r.root && u.GetName() != r.user.GetName() && (!r.enabled || u.GetName() != rootRole) {
			row.Actions = append(row.Actions, action{"Delete", href("/delete-user", "user", u.GetName()), true})
		}
		t.Rows = append(t.Rows, row)
	}
	return t, err
}

func loginOf(u *kvpb.User) string {
	var with []string
	if !u.GetNoPassword() {
		with = append(with, "password")
	}
	if len(u.GetNkeys()) > 0 {
		with = append(with, "nkey")
	}
	return cmp.Or(strings.Join(with, ", "), "certificate")
}

var (
	rolesField  = field{Name: "roles", Label: "Roles", Type: fieldAnyOf}
	loginFields = []field{
		{Name: "password", Label: "New password", Type: fieldPassword},
		{Name: "repeated", Label: "Repeat the password", Type: fieldPassword},
		{Name: "no-password", Label: "No password: the user logs in with an nkey or a certificate", Type: fieldCheckbox},
		{Name: "nkeys", Label: "Public nkeys", Hint: "Optional, separated by spaces."},
	}
)

// login reads loginFields.
func (f *formView) login(name string) (*client.Login, error) {
	l := &client.Login{Name: name, Password: f.get("password"), Nkeys: strings.Fields(f.get("nkeys"))}
	switch {
	case l.Password != f.get("repeated"):
		return nil, badRequest("The passwords differ.")
	case l.Password == "" && !f.has("no-password"):
		return nil, badRequest("The password is empty.")
	case l.Password != "" && f.has("no-password"):
		return nil, badRequest(`Either enter a password, or select "No password".`)
	}
	return l, nil
}

// offerRoles loads the options of rolesField.
func (f *formView) offerRoles(v *visit) error {
	all, err := v.Users(v.ctx)
	names := []string{rootRole}
	for _, r := range all.GetRoles() {
		if r.GetName() != rootRole {
			names = append(names, r.GetName())
		}
	}
	f.offer(rolesField.Name, names)
	return err
}

// user reads and shows the user that the URL names.
func (f *formView) user(v *visit) (*kvpb.User, error) {
	if f.Subject == "" {
		return nil, badRequest("The URL is missing a user.")
	}
	u, err := v.User(v.ctx, f.Subject)
	if err == nil {
		f.fact("Roles", few(u.GetRoles())...)
		f.fact("Logs in with", loginOf(u))
	}
	return u, err
}

// changeUsers applies changes of users and roles atomically.
func (f *formView) changeUsers(v *visit, changes ...*client.AuthChange) error {
	if len(changes) == 0 {
		return nil
	}
	resp, err := v.ChangeUsers(v.ctx, changes...)
	if behind := resp.GetBehind(); len(behind) > 0 {
		f.Done = "The change is stored. " + strings.Join(behind, ", ") + " has not applied it yet, and still allows reads under the old permissions: stop it if it does not catch up."
	}
	return err
}

var addUserForm = form{
	Title: "New user", Button: "Create user", Back: "/users",
	Fields: slices.Concat([]field{{Name: "name", Label: "Name", warning: userinput.NameWarning}}, loginFields, []field{rolesField}),
	load: func(v *visit, f *formView) error {
		f.confirm(func() error {
			l, err := f.login(f.get("name"))
			if err != nil {
				return err
			}
			changes := []*client.AuthChange{client.AddUser(l)}
			for _, role := range f.Values[rolesField.Name] {
				changes = append(changes, client.GrantRole(l.Name, role))
			}
			return f.changeUsers(v, changes...)
		})
		return f.offerRoles(v)
	},
}

var setRolesForm = form{
	Title: "Change roles", Text: "Removing a role ends the user's connections, watches and waiting locks that depend on it.",
	Button: "Save roles", Back: "/users", About: "user", Fields: []field{rolesField},
	load: func(v *visit, f *formView) error {
		u, err := f.user(v)
		if err != nil {
			return err
		}
		f.initial(rolesField.Name, u.GetRoles()...)
		f.confirm(func() error {
			var changes []*client.AuthChange
			for _, role := range f.Values[rolesField.Name] {
				if !slices.Contains(u.GetRoles(), role) {
					changes = append(changes, client.GrantRole(u.GetName(), role))
				}
			}
			for _, role := range u.GetRoles() {
				if !f.Chosen(rolesField.Name, role) {
					changes = append(changes, client.RevokeRole(u.GetName(), role))
				}
			}
			return f.changeUsers(v, changes...)
		}, u.GetRoles())
		return f.offerRoles(v)
	},
}

var setLoginForm = form{
	Title: "Change the password", Text: "This closes the user's connections.", Button: "Change password", Back: "/users", About: "user",
	Fields: append([]field{{Name: "current", Label: "Current password", Type: fieldPassword}}, loginFields...),
	load: func(v *visit, f *formView) error {
		r, err := v.rights()
		if err != nil {
			return err
		}
		u, err := f.user(v)
		if err != nil {
			return err
		}
		own := u.GetName() == v.user
		f.initial("nkeys", strings.Join(u.GetNkeys(), " "))
		if u.GetNoPassword() {
			f.initial("no-password", "on")
		}
		if r.root {
			f.omit("current")
		} else {
			f.omit("nkeys")
		}
		if own {
			f.omit("no-password")
			f.Values.Del("no-password")
		}
		f.confirm(func() error {
			l, err := f.login(u.GetName())
			if err != nil {
				return err
			}
			if !r.root {
				l.Nkeys, l.CurrentPassword = u.GetNkeys(), f.get("current")
			}
			if own {
				return f.setOwnLogin(v, l)
			}
			return f.changeUsers(v, client.SetLogin(l))
		}, u.GetNkeys(), u.GetNoPassword())
		return nil
	},
}

// setOwnLogin changes the password of the session's user, and replaces the session. The change closes the session's connection,
// often before the reply arrives. So only a login with the new password shows that the change was applied.
func (f *formView) setOwnLogin(v *visit, l *client.Login) error {
	closed := v.Conn().StatusChanged(nats.RECONNECTING)
	defer v.Conn().RemoveStatusListener(closed)
	var stop context.CancelFunc
	v.ctx, stop = context.WithCancel(v.ctx)
	defer stop()
	go func() { <-closed; stop() }()
	outcome := f.changeUsers(v, client.SetLogin(l))
	if outcome != nil && !gone(outcome) && !api.KindOf(outcome).Unknown() {
		return outcome
	}
	ctx, cancel := context.WithTimeout(v.r.Context(), pageTimeout)
	defer cancel()
	key, err := v.s.visitors.login(ctx, v.user, l.Password)
	if err != nil {
		return outcome // if outcome is nil, the next page asks for a login
	}
	v.s.endSession(v.r)
	http.SetCookie(v.w, v.s.cookie(v.r, key, 0))
	return nil
}

var deleteUserForm = form{
	Title: "Delete this user?", Text: "Its connections are closed. The keys that it wrote stay.", Button: "Delete user", Danger: true, Back: "/users", About: "user",
	load: func(v *visit, f *formView) error {
		u, err := f.user(v)
		if err != nil {
			return err
		}
		if u.GetName() == v.user {
			return badRequest("You are logged in as this user. Log in as another one to delete it.")
		}
		f.confirm(func() error { return f.changeUsers(v, client.DeleteUser(u.GetName())) }, u.GetRoles(), u.GetNkeys(), u.GetNoPassword())
		return nil
	},
}
