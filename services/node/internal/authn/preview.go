package authn

import (
	"context"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Preview returns a function that checks credentials as if authentication were enabled now, with the given login for root. The
// function fails with api.KindOverloaded if ctx ends before it has checked a password.
func (a *Authenticator) Preview(ctx context.Context, root *kvpb.RootLogin) func(natsbus.Credentials) error {
	now := a.raft.State().Auth
	then := &auth.State{Settings: proto.CloneOf(now.Settings), Users: maps.Clone(now.Users), Roles: now.Roles}
	then.Settings.Enabled = true
	then.Users[auth.Root] = &command.AuthUser{Name: auth.Root, Password: root.PasswordHash, Nkeys: slices.Clone(root.Nkeys)}
	users := auth.NewView(then)
	return func(c natsbus.Credentials) (err error) {
		switch {
		case c.Proven != "":
		case c.Nkey == "" && c.Token != "" && !isJWT(c.Token):
			err = api.Errorf(api.KindLoginFailed, "its token is neither a JWT nor derived from the cluster secret")
		case c.Nkey == "" && c.Token == "" && c.User != "": // all of these checks together get the share of one source
			_, err = a.byPassword(ctx, users, "preview", c.User, c.Password)
		default:
			_, _, err = a.userUntil(users, c)
		}
		return err
	}
}
