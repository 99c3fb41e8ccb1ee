package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/cli/internal/term"
)

// rootName is the user, and the role, who may do everything.
const rootName = "root"

func authCommand() *command {
	return verbs(&command{name: "auth", summary: "enable or disable authentication",
		example: "kvorum auth status\n" +
			"kvorum auth enable"},
		"enable prompts for the password of the user root, or reads it from --password-file, and creates that user if\n"+
			"needed. All clients must then authenticate. Manage users and roles, before or afterwards, with kvorum user and\n"+
			"kvorum role. The cluster secret (--secret-file) always grants access, for example to reset a lost password.",
		verb{"status", "", "", "print whether it is enabled, and the current user and limits", connected(authStatus)},
		verb{"enable", "", "", "require all clients to authenticate", connected(enableUsers)},
		verb{"disable", "", "", "allow anonymous access to everything; users and roles are kept", authChange(func([]string) *client.AuthChange { return client.DisableUsers() })},
		verb{"revoke-tokens", "", "", "invalidate all tokens, except JWTs, by replacing their signing key", connected(revokeTokens)})
}

func authStatus(ctx context.Context, s *session, c *client.Client, _ []string) error {
	st, err := c.AuthStatus(ctx)
	if err != nil {
		return err
	}
	row := fmt.Sprintf("%v\t%d\t%s", st.GetEnabled(), st.GetAuthRevision(), cmp.Or(st.GetUser(), "-"))
	lines := term.Align(term.Cells("ENABLED\tREVISION\tUSER", []string{row}), 0)
	return s.print(st, append(lines, ownLimitLines(st)...)...)
}

// enableUsers does what is missing: the user root, its role, the switch. It logs in as root
// while that means nothing yet, because the change ends every connection that is nobody's.
func enableUsers(ctx context.Context, s *session, c *client.Client, _ []string) error {
	all, err := c.Users(ctx)
	if err != nil {
		return err
	}
	there := slices.ContainsFunc(all.GetUsers(), func(u *kvpb.User) bool { return u.GetName() == rootName })
	name, password, _ := strings.Cut(s.login.user, ":")
	if name != rootName && (!there || !s.login.hasKey()) {
		ask := s.newPassword
		if there {
			ask = s.password
		}
		if password, err = ask(ctx, "Password for root: ", s.login.passwordFile, "--password-file"); err != nil {
			return err
		}
	}
	if name != rootName && !s.login.hasKey() {
		s.login.user = rootName + ":" + password
		c.Close()
		if c, err = s.connect(ctx); err != nil {
			return err
		}
	}
	if legacy := s.login.legacyPassword; there && legacy != "" {
		s.passwords.set(password, legacy) // any login succeeds until the change is applied
	}
	changes := []*client.AuthChange{client.GrantRole(rootName, rootName), client.EnableUsers()}
	var resp *kvpb.AuthChangeResponse
	if !there {
		resp, err = c.ChangeUsers(ctx, append([]*client.AuthChange{client.AddUser(&client.Login{Name: rootName, Password: password})}, changes...)...)
	}
	if there || errors.Is(err, client.ErrUserExists) { // it is made, and the answer was lost with the connection
		resp, err = c.ChangeUsers(ctx, changes...)
	}
	if errors.Is(err, client.ErrUnauthenticated) {
		return errors.New("authentication is enabled, but root's credentials were rejected: try another password, or reset it with --secret-file FILE user passwd root")
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(s.Err, "kvorum: authentication is enabled: log in with --user root or $%s, and create more users with kvorum user add\n", userVariable)
	return printChange(s, resp)
}

// revokeTokens relies on enable choosing a new key. Both changes are applied as one, so
// authentication stays enabled throughout.
func revokeTokens(ctx context.Context, s *session, c *client.Client, _ []string) error {
	status, err := c.AuthStatus(ctx)
	if err != nil {
		return err
	}
	if !status.GetEnabled() {
		return errors.New("authentication is disabled: there are no tokens to revoke")
	}
	return changeUsers(ctx, s, c, client.DisableUsers(), client.EnableUsers())
}

// authChange returns a verb's function that makes one change.
func authChange(change func(args []string) *client.AuthChange) runFunc {
	return connected(func(ctx context.Context, s *session, c *client.Client, args []string) error {
		return changeUsers(ctx, s, c, change(args))
	})
}

// changeUsers makes changes, and prints the answer.
func changeUsers(ctx context.Context, s *session, c *client.Client, changes ...*client.AuthChange) error {
	resp, err := c.ChangeUsers(ctx, changes...)
	if err != nil {
		return err
	}
	return printChange(s, resp)
}

func printChange(s *session, resp *kvpb.AuthChangeResponse) error {
	if behind := resp.GetBehind(); len(behind) > 0 {
		fmt.Fprintf(s.Err, "kvorum: %s has not applied this change yet, and still allows reads under the old permissions: see kvorum status, and stop it if it does not catch up\n",
			strings.Join(behind, ", "))
	}
	return s.print(resp)
}
