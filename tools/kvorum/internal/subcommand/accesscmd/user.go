package accesscmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/nats-io/nkeys"

	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/internal/system/atomicfile"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
	"github.com/kvorum/kvorum/tools/kvorum/internal/term"
)

// loginFlags are the credentials of add and passwd.
type loginFlags struct {
	file  string
	nkeys []string
	none  bool
}

// UserCommand returns kvorum user.
func UserCommand() *subcommand.Command {
	flags := subcommand.FlagSet()
	var how loginFlags
	flags.StringVar(&how.file, "new-password-file", "", "add, passwd: read the password from `file` instead of prompting")
	flags.StringSliceVar(&how.nkeys, "nkey", nil, "add, passwd: public `key` to authenticate with, from kvorum user key; repeatable")
	flags.BoolVar(&how.none, "no-password", false, "add, passwd: set no password, for programs with an nkey or a certificate")
	return subcommand.WithVerbs(&subcommand.Command{Name: "user", Summary: "manage users", Args: "[ARGUMENT...]", Flags: flags,
		Example: "kvorum user add alice\n" +
			"kvorum user grant alice db"},
		"A user authenticates with a password, an nkey, or a certificate whose common name is the user's name. passwd\n"+
			"keeps the nkeys unless --nkey replaces them. passwd and delete close the user's connections.",
		subcommand.Verb{Name: "list", Summary: "print all users", Run: subcommand.Connected(listUsers)},
		subcommand.Verb{Name: "show", Args: "NAME", Summary: "print a user and its permissions", Run: subcommand.Connected(showUser)},
		subcommand.Verb{Name: "add", Args: "NAME", Flags: "new-password-file nkey no-password", Summary: "create a user without roles; prompts for the password",
			Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
				return addUser(ctx, s, args[0], how)
			}},
		subcommand.Verb{Name: "passwd", Args: "NAME", Flags: "new-password-file nkey no-password", Summary: "change a user's password; with --user NAME, your own",
			Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
				return setPassword(ctx, s, args[0], how)
			}},
		subcommand.Verb{Name: "grant", Args: "NAME ROLE", Summary: "grant a role to a user", Run: authChange(func(args []string) *client.AuthChange { return client.GrantRole(args[0], args[1]) })},
		subcommand.Verb{Name: "revoke", Args: "NAME ROLE", Summary: "revoke a role from a user", Run: authChange(func(args []string) *client.AuthChange { return client.RevokeRole(args[0], args[1]) })},
		limitVerb(flags),
		subcommand.Verb{Name: "delete", Args: "NAME", Summary: "delete a user", Run: authChange(func(args []string) *client.AuthChange { return client.DeleteUser(args[0]) })},
		subcommand.Verb{Name: "key", Args: "FILE", Summary: "generate an nkey, write it to FILE, and print its public key", Run: makeKey})
}

// newLogin connects, and asks for the new password if the flags do not say how the user
// logs in.
func newLogin(ctx context.Context, s *subcommand.Session, name string, how loginFlags) (*client.Client, *client.Login, error) {
	for _, k := range how.nkeys {
		if !nkeys.IsValidPublicUserKey(k) {
			return nil, nil, subcommand.Usagef("invalid --nkey: want a user's public key, which starts with U; kvorum user key generates one") // do not quote the value, which may be the private seed
		}
	}
	if how.none && how.file != "" {
		return nil, nil, subcommand.Usagef("--no-password and --new-password-file are mutually exclusive")
	}
	c, err := s.Connect(ctx)
	if err != nil {
		return nil, nil, err
	}
	l := &client.Login{Name: name, Nkeys: how.nkeys}
	if !how.none && (len(how.nkeys) == 0 || how.file != "") {
		l.Password, err = s.NewPassword(ctx, "New password for "+name+": ", how.file, "--new-password-file")
	}
	return c, l, err
}

func addUser(ctx context.Context, s *subcommand.Session, name string, how loginFlags) error {
	s.Warn(input.NameWarning(name))
	c, l, err := newLogin(ctx, s, name, how)
	if err != nil {
		return err
	}
	return changeUsers(ctx, s, c, client.AddUser(l))
}

func setPassword(ctx context.Context, s *subcommand.Session, name string, how loginFlags) error {
	c, l, err := newLogin(ctx, s, name, how)
	if err != nil {
		return err
	}
	u, err := c.User(ctx, name)
	if err != nil {
		return err
	}
	if len(how.nkeys) == 0 {
		l.Nkeys = u.GetNkeys()
	}
	if own, password, _ := strings.Cut(s.Login.User, ":"); own == name {
		s.Passwords.Set(password, l.Password)
		l.CurrentPassword = password
	}
	return changeUsers(ctx, s, c, client.SetLogin(l))
}

const userHeading = "NAME\tROLES\tLOGS IN WITH"

func userRow(u *kvpb.User) string {
	var with []string
	if !u.GetNoPassword() {
		with = append(with, "password")
	}
	if len(u.GetNkeys()) > 0 {
		with = append(with, "nkey")
	}
	return fmt.Sprintf("%s\t%s\t%s", subcommand.KeyText(u.GetName()), names(u.GetRoles()), cmp.Or(strings.Join(with, ", "), "certificate"))
}

// names formats a list of users or roles for a table cell.
func names(all []string) string {
	var list []string
	for _, n := range all {
		list = append(list, subcommand.KeyText(n))
	}
	return cmp.Or(strings.Join(list, ", "), "-")
}

func listUsers(ctx context.Context, s *subcommand.Session, c *client.Client, _ []string) error {
	all, err := c.Users(ctx)
	if err != nil {
		return err
	}
	var rows []string
	for _, u := range all.GetUsers() {
		rows = append(rows, userRow(u))
	}
	return subcommand.PrintAll(s, all.GetUsers(), userHeading, rows)
}

func showUser(ctx context.Context, s *subcommand.Session, c *client.Client, args []string) error {
	u, err := c.User(ctx, args[0])
	if err != nil {
		return err
	}
	all := &kvpb.AuthListResponse{Users: []*kvpb.User{u}}
	for _, name := range u.GetRoles() {
		r, err := c.Role(ctx, name)
		if name == rootName && errors.Is(err, client.ErrRoleNotFound) {
			continue // the role root is built in, and need not have been created
		}
		if err != nil {
			return err
		}
		all.Roles = append(all.Roles, r)
	}
	lines := term.Align(term.Cells(userHeading, []string{userRow(u)}), s.Width)
	for _, k := range u.GetNkeys() {
		lines = append(lines, "nkey "+k)
	}
	if u.GetLimits() != nil {
		lines = append(lines, limitsText(u.Limits))
	}
	if slices.Contains(u.GetRoles(), rootName) {
		lines = append(lines, "The role root may do everything.")
	} else if len(all.GetRoles()) > 0 {
		lines = append(lines, term.Align(term.Cells(roleHeading, roleRows(all.GetRoles()...)), s.Width)...)
	}
	return s.Print(all, lines...)
}

// makeKey writes a new key to a file that only its owner can read.
func makeKey(_ context.Context, s *subcommand.Session, args []string) error {
	pair, err := nkeys.CreateUser()
	if err != nil {
		return err
	}
	defer pair.Wipe()
	seed, err := pair.Seed()
	if err != nil {
		return err
	}
	public, err := pair.PublicKey()
	if err != nil {
		return err
	}
	err = atomicfile.WriteNew(args[0], append(seed, '\n'))
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s already exists: choose another name, or remove the file if its key is unused", args[0])
	}
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(s.Out, public)
	return err
}
