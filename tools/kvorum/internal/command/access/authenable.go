package access

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/command"
)

// enableUsers gives root the password from the flags and enables authentication, in one change. If authentication is enabled
// already, it changes nothing, so that a job which runs again does not undo a later change of the password.
func enableUsers(ctx context.Context, s *command.Session, _ []string) error {
	c, err := s.Connect(ctx)
	if errors.Is(err, client.ErrUnauthenticated) && s.Login.User == "" && s.Login.PasswordFile != "" && !s.Login.HasKey() {
		s.Login.User = rootName // an earlier run with the same flags has locked anonymous clients out
		c, err = s.Connect(ctx)
	}
	if err != nil {
		return err
	}
	root, err := findRoot(ctx, c) // this read is linearizable, so the status below is not stale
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
	password, err := rootPassword(ctx, s, root)
	if err != nil {
		return err
	}
	// Enabling authentication closes anonymous connections, so reconnect as root first. The nodes accept that login unchecked
	// while authentication is disabled.
	if login := rootName + ":" + password; s.Login.User != login && !s.Login.HasKey() {
		s.Login.User = login
		c.Close()
		if c, err = s.Connect(ctx); err != nil {
			return err
		}
	}
	resp, err := c.ChangeUsers(ctx, enablingChanges(root, password)...)
	if errors.Is(err, client.ErrUserExists) { // the reply was lost with the connection, or another client has created root
		resp, err = c.ChangeUsers(ctx, enablingChanges(new(kvpb.User), password)...)
	}
	if errors.Is(err, client.ErrUnauthenticated) {
		return errors.New("authentication is enabled, but these credentials were rejected: log in with --user root, or with --secret-file FILE")
	}
	if err != nil {
		return err
	}
	s.Logf("authentication is enabled: log in with --user root or $%s, and create more users with kvorum user add", command.UserVariable)
	return printChange(s, resp)
}

// findRoot returns the user root, or nil if there is none.
func findRoot(ctx context.Context, c *client.Client) (*kvpb.User, error) {
	root, err := c.User(ctx, rootName)
	if errors.Is(err, client.ErrUserNotFound) {
		return nil, nil
	}
	return root, err
}

// rootPassword returns the password that root is to have. It returns "" if root exists, and the caller neither gives a password
// nor needs one.
func rootPassword(ctx context.Context, s *command.Session, root *kvpb.User) (string, error) {
	switch name, password, _ := strings.Cut(s.Login.User, ":"); {
	case name == rootName:
		return password, nil
	case root != nil && s.Login.HasKey() && s.Login.PasswordFile == "":
		return "", nil
	}
	return s.NewPassword(ctx, "New password for root: ", s.Login.PasswordFile, "--password-file")
}

// enablingChanges returns the changes that enable authentication. root is nil if that user does not exist.
func enablingChanges(root *kvpb.User, password string) []*client.AuthChange {
	changes := []*client.AuthChange{client.GrantRole(rootName, rootName), client.EnableUsers()}
	switch login := (&client.Login{Name: rootName, Password: password, Nkeys: root.GetNkeys()}); {
	case root == nil:
		return slices.Insert(changes, 0, client.AddUser(login))
	case password != "":
		return slices.Insert(changes, 0, client.SetLogin(login))
	}
	return changes
}
