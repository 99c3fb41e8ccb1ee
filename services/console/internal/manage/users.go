package manage

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console/internal/page"
)

// accounts returns the users and roles that a visitor may see.
func accounts(v *page.Visit, r *page.Rights) (*kvpb.AuthListResponse, error) {
	if r.Root {
		return v.Users(v.Ctx)
	}
	return &kvpb.AuthListResponse{Users: []*kvpb.User{r.UserName}, Roles: r.Roles}, nil
}

// accountsTable begins a table of users or roles.
func accountsTable(r *page.Rights, title string, add page.Action, columns ...page.Column) *page.Table {
	t := &page.Table{Title: title, Columns: columns, Empty: "There are no " + strings.ToLower(title) + "."}
	if !r.Enabled {
		t.Alert = "Authentication is disabled, so users and roles have no effect. Enable it with: kvorum auth enable"
	}
	if r.Root {
		t.Actions = []page.Action{add}
	} else {
		t.Text = "Without the role root, you see only your own."
	}
	return t
}

func UsersTable(v *page.Visit, r *page.Rights) (*page.Table, error) {
	all, err := accounts(v, r)
	t := accountsTable(r, "Users", page.Action{Name: "New user", Href: "/add-user"}, page.Column{Name: "Name"}, page.Column{Name: "Roles"}, page.Column{Name: "Logs in with"}, page.Column{Name: "Limits", Class: "short"})
	for _, u := range all.GetUsers() {
		row := page.Row{Cells: []page.Cell{{u.GetName()}, page.Few(u.GetRoles()), {loginOf(u)}, limitsOf(u.GetLimits())}, Actions: []page.Action{{Name: "Password", Href: page.Href("/set-login", "user", u.GetName())}}}
		if r.Root {
			row.Actions = append(row.Actions, page.Action{Name: "Roles", Href: page.Href("/set-roles", "user", u.GetName())})
		}
		if r.Root && u.GetName() != page.RootRole {
			row.Actions = append(row.Actions, page.Action{Name: "Limits", Href: page.Href("/set-limits", "user", u.GetName())})
		}
		if r.Root && u.GetName() != r.UserName.GetName() && (!r.Enabled || u.GetName() != page.RootRole) {
			row.Actions = append(row.Actions, page.Action{Name: "Delete", Href: page.Href("/delete-user", "user", u.GetName()), Danger: true})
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
	rolesField  = page.Field{Name: "roles", Label: "Roles", Type: page.FieldAnyOf}
	loginFields = []page.Field{
		{Name: "password", Label: "New password", Type: page.FieldPassword},
		{Name: "repeated", Label: "Repeat the password", Type: page.FieldPassword},
		{Name: "no-password", Label: "No password: the user logs in with an nkey or a certificate", Type: page.FieldCheckbox},
		{Name: "nkeys", Label: "Public nkeys", Hint: "Optional, separated by spaces."},
	}
)

// readLogin reads loginFields.
func readLogin(f *page.FormView, name string) (*client.Login, error) {
	l := &client.Login{Name: name, Password: f.Get("password"), Nkeys: strings.Fields(f.Get("nkeys"))}
	switch {
	case l.Password != f.Get("repeated"):
		return nil, f.FieldError("repeated", "the passwords differ")
	case l.Password == "" && !f.Has("no-password"):
		return nil, f.FieldError("password", "the password is empty")
	case l.Password != "" && f.Has("no-password"):
		return nil, f.FieldError("password", `either enter one, or select "No password"`)
	case len(l.Password) > api.MaxPasswordBytes:
		return nil, f.FieldError("password", "it has %d bytes, more than %d", len(l.Password), api.MaxPasswordBytes)
	}
	// The input is not quoted, because it may be a secret seed.
	if i := slices.IndexFunc(l.Nkeys, func(key string) bool { return !nkeys.IsValidPublicUserKey(key) }); i >= 0 {
		return nil, f.FieldError("nkeys", "number %d is not a public user nkey, which starts with U. Create one with kvorum user key", i+1)
	}
	return l, nil
}

// offerRoles loads the options of rolesField.
func offerRoles(v *page.Visit, f *page.FormView) error {
	all, err := v.Users(v.Ctx)
	names := []string{page.RootRole}
	for _, r := range all.GetRoles() {
		if r.GetName() != page.RootRole {
			names = append(names, r.GetName())
		}
	}
	f.Offer(rolesField.Name, names)
	return err
}

// loadUser reads and shows the user that the URL names.
func loadUser(v *page.Visit, f *page.FormView) (*kvpb.User, error) {
	if f.Subject == "" {
		return nil, page.BadRequest("The URL is missing a user.")
	}
	u, err := v.User(v.Ctx, f.Subject)
	if err == nil {
		f.Fact("Roles", page.Few(u.GetRoles())...)
		f.Fact("Logs in with", loginOf(u))
	}
	return u, err
}

// changeUsers applies changes of users and roles atomically.
func changeUsers(v *page.Visit, f *page.FormView, changes ...*client.AuthChange) error {
	if len(changes) == 0 {
		return nil
	}
	resp, err := v.ChangeUsers(v.Ctx, changes...)
	if behind := resp.GetBehind(); len(behind) > 0 {
		f.Done = "The change is stored. " + strings.Join(behind, ", ") + " has not applied it yet, and still allows reads under the old permissions: stop it if it does not catch up."
	}
	return err
}

var AddUserForm = page.Form{
	Title: "New user", Button: "Create user", Back: "/users",
	Fields: slices.Concat([]page.Field{{Name: "name", Label: "Name", Warning: input.NameWarning}}, loginFields, []page.Field{rolesField}),
	Load: func(v *page.Visit, f *page.FormView) error {
		f.Confirm(func() error {
			l, err := readLogin(f, f.Get("name"))
			if err != nil {
				return err
			}
			changes := []*client.AuthChange{client.AddUser(l)}
			for _, role := range f.Values[rolesField.Name] {
				changes = append(changes, client.GrantRole(l.Name, role))
			}
			return changeUsers(v, f, changes...)
		})
		return offerRoles(v, f)
	},
}

var SetRolesForm = page.Form{
	Title: "Change roles", Text: "Removing a role ends the user's connections, watches and waiting locks that depend on it.",
	Button: "Save roles", Back: "/users", About: "user", Fields: []page.Field{rolesField},
	Load: func(v *page.Visit, f *page.FormView) error {
		u, err := loadUser(v, f)
		if err != nil {
			return err
		}
		f.Initial(rolesField.Name, u.GetRoles()...)
		f.Confirm(func() error {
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
			return changeUsers(v, f, changes...)
		}, u.GetRoles())
		return offerRoles(v, f)
	},
}

var SetLoginForm = page.Form{
	Title: "Change the password", Text: "This closes the user's connections.", Button: "Change password", Back: "/users", About: "user",
	Fields: append([]page.Field{{Name: "current", Label: "Current password", Type: page.FieldPassword}}, loginFields...),
	Load: func(v *page.Visit, f *page.FormView) error {
		r, err := v.Rights()
		if err != nil {
			return err
		}
		u, err := loadUser(v, f)
		if err != nil {
			return err
		}
		own := u.GetName() == v.UserName
		f.Initial("nkeys", strings.Join(u.GetNkeys(), " "))
		if u.GetNoPassword() {
			f.Initial("no-password", "on")
		}
		if r.Root {
			f.Omit("current")
		} else {
			f.Omit("nkeys")
		}
		if own {
			f.Omit("no-password")
			f.Values.Del("no-password")
		}
		f.Confirm(func() error {
			l, err := readLogin(f, u.GetName())
			if err != nil {
				return err
			}
			if !r.Root {
				l.Nkeys, l.CurrentPassword = u.GetNkeys(), f.Get("current")
			}
			if own {
				return setOwnLogin(v, f, l)
			}
			return changeUsers(v, f, client.SetLogin(l))
		}, u.GetNkeys(), u.GetNoPassword())
		return nil
	},
}

// setOwnLogin changes the password of the session's user, and replaces the session. The change closes the session's connection,
// often before the reply arrives. So only a login with the new password shows that the change was applied.
func setOwnLogin(v *page.Visit, f *page.FormView, l *client.Login) error {
	closed := v.Conn().StatusChanged(nats.RECONNECTING)
	defer v.Conn().RemoveStatusListener(closed)
	var stop context.CancelFunc
	v.Ctx, stop = context.WithCancel(v.Ctx)
	defer stop()
	go func() { <-closed; stop() }()
	outcome := changeUsers(v, f, client.SetLogin(l))
	if f.Shows("current") && errors.Is(outcome, client.ErrPermissionDenied) {
		wrong := f.FieldError("current", "it is wrong")
		wrong.Status = http.StatusForbidden
		return wrong
	}
	if outcome != nil && !page.NeedsLogin(outcome) && !api.KindOf(outcome).Unknown() {
		return outcome
	}
	ctx, cancel := context.WithTimeout(v.R.Context(), page.Timeout)
	defer cancel()
	if v.Site.Visitors.Login(ctx, v.W, v.R, v.UserName, l.Password) != nil {
		return outcome // if outcome is nil, the next page asks for a login
	}
	return nil
}

var DeleteUserForm = page.Form{
	Title: "Delete this user?", Text: "Its connections are closed. The keys that it wrote stay.", Button: "Delete user", Danger: true, Back: "/users", About: "user",
	Load: func(v *page.Visit, f *page.FormView) error {
		u, err := loadUser(v, f)
		if err != nil {
			return err
		}
		if u.GetName() == v.UserName {
			return page.BadRequest("You are logged in as this user. Log in as another one to delete it.")
		}
		f.Confirm(func() error { return changeUsers(v, f, client.DeleteUser(u.GetName())) }, u.GetRoles(), u.GetNkeys(), u.GetNoPassword())
		return nil
	},
}
