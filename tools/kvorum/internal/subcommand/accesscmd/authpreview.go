package accesscmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/crypto/bcrypt"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/usage"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// reportUsers names the users besides root that can log in once authentication is enabled.
func reportUsers(s *subcommand.Session, users []*kvpb.User) {
	var others []string
	for _, u := range users {
		if u.GetName() == rootName {
			continue
		}
		roles := "no role"
		if len(u.GetRoles()) > 0 {
			roles = subcommand.Text(strings.Join(u.GetRoles(), ", "))
		}
		others = append(others, fmt.Sprintf("%s (%s)", subcommand.KeyText(u.GetName()), roles))
	}
	if others != nil {
		s.Logf("besides root, these users can log in: %s", strings.Join(others, ", "))
	}
}

// unnamedAdmins returns the users besides root that have the role root and a password or an nkey, unless they are in kept. Anybody
// could create such a user while authentication was disabled. Any other login needs a certificate or a token from the operator.
func unnamedAdmins(users []*kvpb.User, kept []string) (names []string) {
	for _, u := range users {
		name, hasLogin := u.GetName(), !u.GetNoPassword() || len(u.GetNkeys()) > 0
		if name != rootName && hasLogin && slices.Contains(u.GetRoles(), rootName) && !slices.Contains(kept, name) {
			names = append(names, subcommand.KeyText(name))
		}
	}
	return names
}

// checkAdmins fails if there are unnamedAdmins.
func checkAdmins(users []*kvpb.User, kept []string) error {
	names := unnamedAdmins(users, kept)
	if names == nil {
		return nil
	}
	return api.Errorf(api.KindBadRequest, "anybody could give the role root to a user while authentication was disabled, and %s has it: nothing was changed. "+
		"Add --keep-admin NAME for each that is yours, and remove the others with kvorum user delete NAME", strings.Join(names, " and "))
}

// printRefused prints the open connections that could not log in if root had this login, and authentication were enabled.
func printRefused(ctx context.Context, s *subcommand.Session, c *client.Client, root *client.Login) (err error) {
	ask := &kvpb.ClientsRequest{Limit: usage.RowsMax, Refused: &kvpb.RootLogin{Nkeys: root.Nkeys}}
	if root.Password != "" {
		if ask.Refused.PasswordHash, err = bcrypt.GenerateFromPassword([]byte(root.Password), bcrypt.DefaultCost); err != nil {
			return err
		}
	}
	resp, err := c.Clients(ctx, ask)
	if err != nil {
		return err
	}
	if len(resp.Connections) == usage.RowsMax {
		s.Logf("only the first %d connections are listed", usage.RowsMax)
	}
	own, _ := c.Conn().GetClientID() // 0 after a disconnection, which matches no connection
	resp.Users, resp.Connections = nil, slices.DeleteFunc(resp.Connections, func(other *kvpb.ConnectionUsage) bool {
		return other.Id == usage.ID(c.Conn().ConnectedServerName(), own)
	})
	if err := s.Print(resp, refusedLines(resp.Connections)...); err != nil {
		return err
	}
	if root.Password == "" && slices.ContainsFunc(resp.Connections, func(c *kvpb.ConnectionUsage) bool { return c.User == rootName }) {
		s.Logf("root gets a new password: give it with --password-file, to check root's connections too")
	}
	if len(resp.Unanswered) > 0 {
		return fmt.Errorf("%s did not answer, so the list is incomplete: see kvorum status", strings.Join(resp.Unanswered, ", "))
	}
	if len(resp.Connections) == 0 {
		s.Logf("every open connection could log in")
	}
	return nil
}

func refusedLines(all []*kvpb.ConnectionUsage) (lines []string) {
	for _, c := range all {
		line := fmt.Sprintf("%s, %s from %s", subcommand.KeyText(c.Id), subcommand.Text(c.Kind), subcommand.Text(c.Address))
		if c.User != "" {
			line += " as " + subcommand.KeyText(c.User)
		}
		if c.Name != "" {
			line += ", " + subcommand.Text(c.Name)
		}
		lines = append(lines, line, "  "+subcommand.Text(c.Refusal))
	}
	return lines
}
