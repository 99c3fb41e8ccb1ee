package files

import (
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
)

func TestAuthEnableReplacesAnEarlierPassword(t *testing.T) {
	for _, login := range []string{"anonymous", "root", "secret"} {
		t.Run(login, func(t *testing.T) {
			r := realm{single(t)}
			r.must(must.Err(r.client.ChangeUsers(r.ctx, client.AddUser(&client.Login{Name: "root", Password: "earlier"}))))
			r.write(tree{"given": "given\n", "later": "later\n"})
			secret := []string{"--secret-file", r.Nodes[0].Flag("--secret-file")}
			enable := append([]string{"auth", "enable", "--password-file", "given"}, map[string][]string{"root": {"--user", "root"}, "secret": secret}[login]...)
			r.run(0, "authentication is enabled", enable...)
			r.client = r.logIn("root", "given")
			must.Equal(t, r.accepts("root", "earlier"), false)
			r.unchanged(func() {
				r.run(0, "already enabled", enable...)
				r.run(0, "already enabled", append(secret, "auth", "enable", "--password-file", "later")...)
			})
		})
	}
}
