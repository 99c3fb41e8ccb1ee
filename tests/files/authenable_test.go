package files

import (
	"context"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvjson"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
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

// While authentication was disabled, anybody could make a user an administrator.
func TestAuthEnableKeepsNoUnnamedAdministrator(t *testing.T) {
	r := realm{single(t)}
	r.write(tree{"given": "given\n"})
	r.must(must.Err(r.client.ChangeUsers(r.ctx,
		client.AddUser(&client.Login{Name: "guest", Password: "guest"}), client.GrantRole("guest", "root"),
		client.AddUser(&client.Login{Name: "by-certificate"}), client.GrantRole("by-certificate", "root"),
		client.AddUser(&client.Login{Name: "app", Password: "app"}))))
	enable := []string{"auth", "enable", "--password-file", "given"}
	r.unchanged(func() {
		r.run(1, "and guest has it: nothing was changed", enable...)
		r.run(1, "and guest has it", append(enable, "--dry-run")...)
	})
	r.run(0, "these users can log in: app (no role), by-certificate (root), guest (root)", append(enable, "--keep-admin", "guest")...)
}

func TestAuthEnableDryRunListsTheRefusedConnections(t *testing.T) {
	r := realm{single(t)}
	r.write(tree{"given": "given\n"})
	r.must(must.Err(r.client.ChangeUsers(r.ctx, client.AddUser(&client.Login{Name: "app", Password: "right"}))))
	for name, login := range map[string]nats.Option{
		"right": nats.UserInfo("app", "right"), "new root": nats.UserInfo("root", "given"),
		"wrong": nats.UserInfo("app", "wrong"), "old root": nats.UserInfo("root", "earlier"), "anonymous": nats.UserInfo("", ""),
	} {
		t.Cleanup(must.In(t).Get(nats.Connect(r.URLs[0], login, nats.Name("case "+name))).Close)
	}
	refusals := map[string]string{}
	r.unchanged(func() {
		r.Until("all passwords to be checked", func(context.Context) bool {
			var resp kvpb.ClientsResponse
			listed := harness.Run(t, "kvorum", "--server", r.URLs[0], "-o", "json", "auth", "enable", "--dry-run", "--password-file", filepath.Join(r.dir, "given"))
			must.OK(t, kvjson.Unmarshal([]byte(listed), &resp))
			clear(refusals)
			for _, c := range resp.Connections {
				if name, ours := strings.CutPrefix(c.Name, "case "); ours {
					refusals[name] = c.Refusal
				}
			}
			return !strings.Contains(listed, "the node was busy")
		})
	})
	const invalid = "invalid user name or password"
	must.DeepEqual(t, refusals, map[string]string{"wrong": invalid, "old root": invalid, "anonymous": "authentication is required"})
}

// The dry run leaves only its main connection out of the list, so it must open no other.
func TestAuthEnableDryRunOpensOneConnection(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{OwnUsers: true})
	nextID := func() uint64 { // a server numbers its connections
		nc := must.In(t).Get(nats.Connect(c.URLs[1]))
		defer nc.Close()
		return must.In(t).Get(nc.GetClientID())
	}
	c.Until("a dry run that does not connect to the second node", func(context.Context) bool {
		before := nextID()
		cmd := harness.Command(t, "kvorum", "--server", c.URLs[0], "auth", "enable", "--dry-run", "--password-file", "/dev/stdin")
		password := must.In(t).Get(cmd.StdinPipe())
		time.AfterFunc(3*time.Second, func() { // a client begins to try other members up to two seconds after it has connected
			_, _ = io.WriteString(password, "given\n") // if this fails, so does the command
			_ = password.Close()
		})
		harness.Output(t, cmd)
		return nextID() == before+1
	})
}
