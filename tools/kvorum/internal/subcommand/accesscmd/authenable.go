package accesscmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// loginWithin bounds the wait for a node to close an anonymous connection after authentication was enabled.
const loginWithin = 10 * time.Second

// enabling has the flags of auth enable.
type enabling struct {
	dry        bool
	keptAdmins []string
}

// run gives root the credentials from the flags and enables authentication, in one change. If authentication is enabled
// already, it changes nothing, so that a job which runs again does not undo a later change of the password.
func (e enabling) run(ctx context.Context, s *subcommand.Session) error {
	err := e.try(ctx, s)
	if !errors.Is(err, client.ErrUnauthenticated) || s.Login.HasKey() || s.Login.User+s.Login.PasswordFile == "" {
		return err
	}
	// An earlier or concurrent run has locked anonymous clients out, and perhaps it had the same password.
	if s.Client != nil {
		s.Client.Close()
	}
	s.Login.User = cmp.Or(s.Login.User, rootName)
	return e.try(ctx, s)
}

func (e enabling) try(ctx context.Context, s *subcommand.Session) error {
	var opts []client.Option
	if e.dry { // otherwise the client tries the addresses of the other members, and those connections would be listed
		opts = append(opts, client.GivenServersOnly())
	}
	c, err := s.Connect(ctx, opts...)
	if err != nil {
		return err
	}
	all, err := c.Users(ctx) // this read is linearizable, so the status below is not stale
	if err != nil {
		return err
	}
	status, err := c.AuthStatus(ctx)
	if err != nil {
		return err
	}
	if status.GetEnabled() {
		s.Logf("authentication is already enabled, and nothing was changed: to change root's password, use kvorum user passwd root")
		return s.Print(&kvpb.AuthChangeResponse{Enabled: true, AuthRevision: status.GetAuthRevision()})
	}
	root, login, removed := rootLogin(all.GetUsers(), c.Conn().Opts.Nkey)
	refusal := checkAdmins(all.GetUsers(), e.keptAdmins)
	if refusal != nil && !e.dry {
		return refusal
	}
	if !e.dry || s.Login.PasswordFile != "" || strings.HasPrefix(s.Login.User, rootName+":") { // a dry run does not prompt
		if login.Password, err = rootPassword(ctx, s, root.GetNoPassword() && len(removed) == 0); err != nil {
			return err
		}
	}
	if e.dry {
		reportUsers(s, all.GetUsers())
		return cmp.Or(printRefused(ctx, s, c, login), refusal)
	}
	return e.commit(ctx, s, login, root != nil, removed)
}

// commit enables authentication. exists says whether there is a user root already, and removed has the nkeys that it loses.
func (e enabling) commit(ctx context.Context, s *subcommand.Session, login *client.Login, exists bool, removed []string) (err error) {
	c := s.Client
	// Enabling authentication closes anonymous connections, so reconnect as root first. The nodes accept that login unchecked
	// while authentication is disabled.
	if user := rootName + ":" + login.Password; s.Login.User != user && (s.Login.User != "" || !s.Login.HasKey()) {
		s.Login.User = user
		c.Close()
		if c, err = s.Connect(ctx); err != nil {
			return err
		}
	}
	resp, err := c.ChangeUsers(ctx, enablingChanges(login, exists)...)
	if errors.Is(err, client.ErrUserExists) { // the reply was lost with the connection, or another client has created root
		resp, err = c.ChangeUsers(ctx, enablingChanges(login, true)...)
	}
	if err != nil {
		return err
	}
	if len(removed) > 0 {
		s.Logf("removed root's nkeys %s: if they are yours, restore them with kvorum user passwd root --nkey KEY,... --new-password-file FILE", strings.Join(removed, ","))
	}
	s.Logf("authentication is enabled: log in with --user root or $%s, and create more users with kvorum user add", subcommand.UserVariable)
	all, err := usersAfterEnabling(ctx, c) // anybody could change them until now
	if err != nil {
		s.Logf("cannot list the users that can log in, so check them with kvorum user list: %v", err)
	}
	reportUsers(s, all.GetUsers())
	if names := unnamedAdmins(all.GetUsers(), e.keptAdmins); names != nil {
		return fmt.Errorf("%s got the role root while this command ran: remove what is not yours with kvorum user delete NAME", strings.Join(names, " and "))
	}
	return printChange(s, resp)
}

// usersAfterEnabling lists the users. It retries while the connection is anonymous, until the node has closed it and the client
// has logged in again.
func usersAfterEnabling(ctx context.Context, c *client.Client) (all *kvpb.AuthListResponse, err error) {
	retrying, cancel := context.WithTimeout(ctx, loginWithin)
	defer cancel()
	wait.Poll(retrying, 50*time.Millisecond, func() bool {
		all, err = c.Users(ctx)
		return !errors.Is(err, client.ErrUnauthenticated)
	})
	return all, err
}

// rootLogin returns the user root, or nil if there is none, and its new login without a password. Anybody may have given root a
// password or an nkey while authentication was disabled, so only the caller's own nkey is kept.
func rootLogin(users []*kvpb.User, ownKey string) (root *kvpb.User, login *client.Login, removed []string) {
	if i := slices.IndexFunc(users, func(u *kvpb.User) bool { return u.GetName() == rootName }); i >= 0 {
		root = users[i]
	}
	login = &client.Login{Name: rootName}
	for _, key := range root.GetNkeys() {
		if key == ownKey {
			login.Nkeys = append(login.Nkeys, key)
		} else {
			removed = append(removed, key)
		}
	}
	return root, login, removed
}

// rootPassword returns the password that root is to have. It returns "" if the caller has a key and gives no password, and root
// exists with no credentials to replace.
func rootPassword(ctx context.Context, s *subcommand.Session, nothingToReplace bool) (string, error) {
	if password, ok := s.Passwords.FromFile(); ok {
		return password, nil // the file may be a pipe, which cannot be read again
	}
	switch name, password, _ := strings.Cut(s.Login.User, ":"); {
	case s.Login.PasswordFile != "":
	case name == rootName && password != "":
		return password, nil
	case name == "" && s.Login.HasKey() && nothingToReplace:
		return "", nil
	}
	return s.NewPassword(ctx, "New password for root: ", s.Login.PasswordFile, "--password-file")
}

// enablingChanges returns the changes that give root its login and enable authentication.
func enablingChanges(root *client.Login, exists bool) []*client.AuthChange {
	set := client.AddUser(root)
	if exists {
		set = client.SetLogin(root)
	}
	return []*client.AuthChange{set, client.GrantRole(rootName, rootName), client.EnableUsers()}
}
