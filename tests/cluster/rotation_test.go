package cluster

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// The steps of docs/operate/credentials.md, under load: writes and a watch continue after every restart.
func TestSecretRotation(t *testing.T) {
	t.Parallel()
	c := startWithUsers(t, harness.Options{Fanouts: 1})
	ctx, file := t.Context(), c.Nodes[0].Flag("--secret-file")
	raw := must.ReadFile(t, file)
	old, next := string(raw), "the-secret-after-the-rotation"
	connect := func(urls string, login nats.Option, opts ...client.Option) (*client.Client, error) {
		cl, err := client.Connect(bounded(t), urls, append(opts, client.NATS(login))...)
		if err == nil {
			t.Cleanup(cl.Close)
		}
		return cl, err
	}
	all := strings.Join(c.URLs, ",")
	root, err := connect(all, nats.UserInfo("root", "root"))
	must.OK(t, err)
	token, _, err := root.Token(bounded(t), "root", "root")
	must.OK(t, err)
	writer, err := connect(all, nats.Token(token)) // users' tokens do not depend on the secret
	must.OK(t, err)
	seen := watchWith(t, ctx, root, client.Prefix("/load/"))
	var acked []int64
	write := func(ctx context.Context) bool {
		put, err := writer.Put(ctx, "/load/n", nil)
		if err == nil {
			acked = append(acked, put.Revision)
		}
		return err == nil
	}

	for _, content := range []string{old + "\n" + next, "\ufeff" + next + "\r\n" + old + "\r\n", next} {
		must.WriteFile(t, file, content)
		load := startLoadWith(t, []*client.Client{writer, root})
		for i, p := range slices.Concat(c.Nodes, c.Fanouts) {
			p.Terminate()
			p.Start()
			if i < len(c.Nodes) {
				c.Until(p.Name+" to rejoin", func(ctx context.Context) bool {
					s := c.Status(ctx, root, i)
					return s.GetReady() && !slices.ContainsFunc(s.Members, func(m *client.Member) bool { return !m.Reachable })
				})
			}
			load.await(c, 20)
			c.Until("a write", write)
			c.Until("the watch", func(context.Context) bool {
				events := seen.snapshot()
				return len(events) > 0 && events[len(events)-1].KV.ModRevision >= acked[len(acked)-1]
			})
		}
		load.stop()
		load.verify(t, bounded(t), root)
	}
	events := seen.snapshot()
	checkWatched(t, bounded(t), root, events, events[0].KV.ModRevision)
	for _, p := range slices.Concat(c.Nodes, c.Fanouts) {
		if strings.Contains(p.Log(), "different cluster secret") {
			t.Errorf("%s refused a route, or was refused, during the rotation", p.Name)
		}
	}

	for _, url := range c.URLs {
		for _, principal := range []string{"system", "gateway"} {
			for secret, want := range map[string]api.Kind{old: api.KindLoginFailed, next: ""} {
				if _, err := connect(url, nats.Token(api.SecretToken(principal, secret)), client.GivenServersOnly()); api.KindOf(err) != want {
					t.Errorf("%s at %s with %q: %v", principal, url, secret, err)
				}
			}
		}
	}
	for _, p := range []*harness.Process{c.Fanouts[0], c.Nodes[2]} {
		p.Terminate()
		p.With("--secret-file", must.TempFile(t, "file", old))
		p.Start()
		c.Until(p.Name+" to be refused", func(context.Context) bool { return strings.Contains(p.Log(), "different cluster secret") })
	}

	if out, err := kvorumAt(t, c.URLs[0], "--secret-file", file, "auth", "revoke-tokens"); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	c.Until("the token to be revoked", func(context.Context) bool {
		_, err := connect(c.URLs[0], nats.Token(token), client.GivenServersOnly())
		return api.KindOf(err) == api.KindLoginFailed
	})
	if status, err := clientAs(t, c, 0, "root").AuthStatus(bounded(t)); err != nil || !status.Enabled {
		t.Errorf("after revoking tokens: %v, %v", status, err)
	}
}
