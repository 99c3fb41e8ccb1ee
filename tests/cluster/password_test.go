package cluster

import (
	"context"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nkeys"
	"golang.org/x/crypto/bcrypt"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// kvorumAt runs the command line with a timeout that a busy machine does not reach.
func kvorumAt(t *testing.T, server string, args ...string) (string, error) {
	args = append([]string{"--server", server, "--timeout", "2m"}, args...)
	out, err := harness.Command(t, "kvorum", args...).CombinedOutput()
	return string(out), err
}

// The permission matrix of set_login for users without the role root, at every node.
func TestWhoMayChangeAPassword(t *testing.T) {
	t.Parallel()
	c := startWithUsers(t, harness.Options{})
	ctx, root := bounded(t), clientAs(t, c, 0, "root")
	pair, _ := nkeys.CreateUser()
	key, _ := pair.PublicKey()
	seed, _ := pair.Seed()
	hash, _ := bcrypt.GenerateFromPassword([]byte("new"), bcrypt.MinCost)
	must.OK(t, must.Err(root.ChangeUsers(ctx, client.AddUser(&client.Login{Name: "robot", Nkeys: []string{key}}))))
	own := func() *client.AuthChange {
		return client.SetLogin(&client.Login{Name: "reader", Password: "new", CurrentPassword: "reader"})
	}
	for node := range c.Nodes {
		reader := clientAs(t, c, node, "reader")
		for name, changes := range map[string][]*client.AuthChange{
			"another user's":              {client.SetLogin(&client.Login{Name: "writer", Password: "new", CurrentPassword: "reader"})},
			"another user's, knowing it":  {client.SetLogin(&client.Login{Name: "root", Password: "new", CurrentPassword: "root"})},
			"no current password":         {client.SetLogin(&client.Login{Name: "reader", Password: "new"})},
			"a wrong current password":    {client.SetLogin(&client.Login{Name: "reader", Password: "new", CurrentPassword: "wrong"})},
			"a hash of the client's cost": {client.SetLogin(&client.Login{Name: "reader", PasswordHash: hash, CurrentPassword: "reader"})},
			"no new password":             {client.SetLogin(&client.Login{Name: "reader", CurrentPassword: "reader"})},
			"a new key":                   {client.SetLogin(&client.Login{Name: "reader", Password: "new", CurrentPassword: "reader", Nkeys: []string{key}})},
			"a second change":             {own(), client.GrantRole("reader", "root")},
		} {
			_, err := reader.ChangeUsers(ctx, changes...)
			if api.KindOf(err) != api.KindPermissionDenied {
				t.Errorf("%s at node %d: %v", name, node+1, err)
			}
		}
	}
	robot := []string{"--nkey-file", must.TempFile(t, "file", "\ufeff"+string(seed)+"\r\n"), "user", "passwd", "robot", "--new-password-file", must.TempFile(t, "file", "new")}
	if out, err := kvorumAt(t, c.URLs[0], robot...); err == nil || !strings.Contains(out, "has no password") {
		t.Errorf("a user without a password: %v: %s", err, out)
	}

	follower := c.URLs[(leaderAs(t, c, root)+1)%3]
	if out, err := kvorumAt(t, follower, "--user", "reader:reader", "user", "passwd", "reader", "--new-password-file", must.TempFile(t, "file", "new")); err != nil {
		t.Fatalf("the own password: %v: %s", err, out)
	}
	for password, want := range map[string]api.Kind{"reader": api.KindLoginFailed, "new": ""} {
		c.Until("the password "+password+" to give "+string(want), func(ctx context.Context) bool {
			_, _, err := root.Token(ctx, "reader", password)
			return api.KindOf(err) == want
		})
	}
}

func leaderAs(t *testing.T, c *harness.Cluster, cl *client.Client) int {
	status, err := cl.Status(bounded(t))
	must.OK(t, err)
	return max(0, slices.IndexFunc(c.Nodes, func(p *harness.Process) bool { return p.Name == status.Leader }))
}

// A password means the same in a file of any encoding, in --user and in a URL.
func TestPasswordCharactersAndFiles(t *testing.T) {
	t.Parallel()
	c := startWithUsers(t, harness.Options{Nodes: 1})
	server := c.URLs[0]
	logsIn := func(user, server string, args ...string) string {
		t.Helper()
		out, err := kvorumAt(t, server, append(args, "auth", "status")...)
		if err != nil || !strings.Contains(out, user) {
			t.Errorf("%s %q: %v: %s", server, args, err, out)
		}
		return out
	}
	const password = " !\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~\t%2C ä€🔑 "
	if out, err := kvorumAt(t, server, "--user", "root:root", "user", "add", "alice", "--new-password-file", must.TempFile(t, "file", "\ufeff"+password+"\r\n")); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	logsIn("alice", server, "--user", "alice:"+password)
	logsIn("alice", server, "--user", "alice", "--password-file", must.TempFile(t, "file", password))
	encoded := strings.ReplaceAll(url.QueryEscape(password), "+", "%20")
	logsIn("alice", strings.Replace(server, "//", "//alice:"+encoded+"@", 1))
	logsIn("alice", strings.Replace(server, "nats://", "root:p@ss@", 1), "--user", "alice:"+password)
}
