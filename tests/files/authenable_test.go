package files

import (
	"strings"
	"testing"

	"github.com/nats-io/nkeys"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
)

func TestAuthEnableReplacesAnEarlierPassword(t *testing.T) {
	for _, login := range []string{"anonymous", "root", "root with the earlier password", "root with an empty password", "secret"} {
		t.Run(login, func(t *testing.T) {
			r := realm{single(t)}
			r.must(must.Err(r.client.ChangeUsers(r.ctx, client.AddUser(&client.Login{Name: "root", Password: "earlier"}))))
			r.write(tree{"given": "given\n", "later": "later\n"})
			secret := []string{"--secret-file", r.Nodes[0].Flag("--secret-file")}
			enable := []string{"auth", "enable", "--password-file", "given"}
			r.run(0, "authentication is enabled", append(enable, map[string][]string{
				"root": {"--user", "root"}, "secret": secret,
				"root with the earlier password": {"--user", "root:earlier"}, "root with an empty password": {"--user", "root:"},
			}[login]...)...)
			r.client = r.logIn("root", "given")
			must.Equal(t, r.accepts("root", "earlier"), false)
			r.unchanged(func() {
				r.run(0, "already enabled", enable...)
				r.run(0, "already enabled", append(secret, "auth", "enable", "--password-file", "later")...)
			})
		})
	}
}

// While authentication was disabled, anybody could give root a password or an nkey.
func TestAuthEnableKeepsOnlyTheCallersCredentials(t *testing.T) {
	r := realm{single(t)}
	own := must.In(t).Get(nkeys.CreateUser())
	ownKey, otherKey := must.In(t).Get(own.PublicKey()), must.In(t).Get(must.In(t).Get(nkeys.CreateUser()).PublicKey())
	r.write(tree{"given": "given\n", "own.key": string(must.In(t).Get(own.Seed()))})
	secret := []string{"--secret-file", r.Nodes[0].Flag("--secret-file")}
	setRoot := func(change *client.AuthChange) { r.must(must.Err(r.client.ChangeUsers(r.ctx, change))) }

	setRoot(client.AddUser(&client.Login{Name: "root", Password: "earlier"}))
	r.run(2, "--password-file", append(secret, "auth", "enable")...)
	setRoot(client.SetLogin(&client.Login{Name: "root", Nkeys: []string{ownKey, otherKey}}))
	r.run(2, "--password-file", "auth", "enable", "--nkey-file", "own.key")
	r.run(0, otherKey, "auth", "enable", "--nkey-file", "own.key", "--password-file", "given")
	root := must.In(t).Get(r.logIn("root", "given").User(r.ctx, "root"))
	must.Equal(t, strings.Join(root.GetNkeys(), ","), ownKey)

	r.run(0, "", append(secret, "user", "passwd", "root", "--no-password")...)
	r.run(0, "", append(secret, "auth", "disable")...)
	r.run(0, "authentication is enabled", "auth", "enable", "--nkey-file", "own.key")
}
