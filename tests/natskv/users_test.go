package natskv

import (
	"context"
	"crypto/tls"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/certs/authority"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// enableUsers adds users whose passwords and roles are their names, and returns root's client.
func enableUsers(t *testing.T, c *harness.Cluster) *client.Client {
	t.Helper()
	var changes []*client.AuthChange
	for name, grant := range map[string]*client.AuthChange{
		"reader":  client.GrantSpan("reader", client.MayRead, client.Prefix("/b/")),
		"writer":  client.GrantSpan("writer", client.MayWrite, client.Prefix("/b/")),
		"partial": client.GrantSpan("partial", client.MayReadWrite, client.Prefix("/b/app/")),
		"nobody":  client.GrantSpan("nobody", client.MayReadWrite, client.Prefix("/elsewhere/")),
	} {
		changes = append(changes, client.AddUser(&client.Login{Name: name, Password: name}), client.AddRole(name), grant, client.GrantRole(name, name))
	}
	root := c.EnableUsers(changes...)
	for _, url := range c.URLs {
		c.Until("anonymous clients to be refused", func(context.Context) bool {
			nc, err := nats.Connect(url)
			nc.Close()
			return err != nil
		})
	}
	return root
}

func TestWhoMayDoWhat(t *testing.T) {
	t.Parallel()
	c := start(t, harness.Options{OwnUsers: true})
	ctx, root := waittest.Context(t), enableUsers(t, c)
	as := func(user string, node int) *nats.Conn { return connect(t, c.URLs[node], nats.UserInfo(user, user)) }
	leader := slices.IndexFunc(c.Nodes, func(p *harness.Process) bool { return p.Name == must.In(t).Get(root.Status(ctx)).Leader })
	leader = max(0, leader)
	settings := jetstream.KeyValueConfig{Bucket: "b"}
	kv := bucketOf(t, as("root", leader), settings)
	put(t, kv, "app.x", "1")
	secret := put(t, kv, "secret", "1")
	bucket := func(verb, name string) *nats.Msg {
		return message("$JS.API.STREAM."+verb+".KV_"+name, `{"name":"KV_`+name+`","subjects":["$KV.`+name+`.>"],"max_msgs_per_subject":1}`)
	}

	for _, node := range []int{leader, (leader + 1) % 3} {
		for _, user := range []string{"nobody", "partial", "reader", "writer", "root"} {
			nc := as(user, node)
			for _, row := range []struct {
				request *nats.Msg
				may     string // besides root
			}{
				{message("$JS.API.INFO", ""), "nobody partial reader writer"},
				{message("$JS.API.STREAM.NAMES", ""), "nobody partial reader writer"},
				{message("$JS.API.STREAM.LIST", ""), "nobody partial reader writer"},
				{message("$JS.API.STREAM.INFO.KV_b", ""), "partial reader writer"},
				{message("$JS.API.DIRECT.GET.KV_b.$KV.b.secret", ""), "reader"},
				{message("$JS.API.DIRECT.GET.KV_b.$KV.b.app.x", ""), "partial reader"},
				{message("$JS.API.DIRECT.GET.KV_b", `{"next_by_subj":"$KV.b.>"}`), "reader"},
				{message("$JS.kvorum.API.STREAM.MSG.GET.KV_b", `{"last_by_subj":"$KV.b.secret"}`), "reader"},
				{consumerRequest("b", ""), "reader"},
				{consumerRequest("b", `"filter_subject":"$KV.b.*.x"`), "reader"},
				{consumerRequest("b", `"filter_subject":"$KV.b.app.*"`), "partial reader"},
				{consumerRequest("b", `"deliver_policy":"new","filter_subjects":["$KV.b.app.>","$KV.b.secret"]`), "reader"},
				{message("$KV.b.other", "v"), "writer"},
				{message("$KV.b.app.y", "v"), "partial writer"},
				{message("$KV.b.app.y", "v", "Nats-Expected-Last-Subject-Sequence", "1"), "partial"},
				{message("$KV.b.other", "", "KV-Operation", "DEL"), "writer"},
				{message("$JS.kvorum.API.$KV.b.other", "", "KV-Operation", "PURGE"), "writer"},
				{message("$KV.b.app.*.old", "", "KV-Operation", "PURGE", "Nats-Rollup", "sub"), "partial"},
				{message("$JS.API.STREAM.PURGE.KV_b", `{"filter":"$KV.b.app.y"}`), "partial"},
				{bucket("CREATE", "c"), ""},
				{bucket("UPDATE", "c"), ""},
				{message("$JS.API.STREAM.DELETE.KV_c", ""), ""},
			} {
				_, failure := ask(t, nc, row.request)
				for n := 0; n < 50 && (strings.HasPrefix(failure, "10008") || strings.HasPrefix(failure, "500 ")); n++ { // no leader, perhaps
					_, failure = ask(t, nc, row.request)
				}
				denied, may := strings.Contains(failure, "permission_denied"), user == "root" || strings.Contains(row.may, user)
				if denied == may || may && failure != "" && !strings.HasPrefix(failure, "10071") {
					t.Errorf("%s %s by %s: %q", row.request.Subject, row.request.Data, user, failure)
				}
				if user == "nobody" && denied { // the same for a bucket that does not exist
					rename := strings.NewReplacer("KV_b", "KV_none", "KV.b.", "KV.none.", "/b/", "/none/", "/b0", "/none0").Replace
					_, other := ask(t, nc, &nats.Msg{Subject: rename(row.request.Subject), Header: row.request.Header, Data: []byte(rename(string(row.request.Data)))})
					if other != rename(failure) && !strings.HasPrefix(other, "10008") && !strings.HasPrefix(other, "500 ") {
						t.Errorf("%s reveals its bucket: %q, otherwise %q", row.request.Subject, failure, other)
					}
				}
			}
		}
	}

	before := must.In(t).Get(kv.Status(ctx)).Values()
	_, failure := ask(t, as("writer", leader), message("$KV.b.>", "", "KV-Operation", "PURGE", "Nats-Rollup", "sub"))
	after := must.In(t).Get(kv.Status(ctx)).Values()
	if !strings.HasPrefix(failure, "10003") || after != before {
		t.Errorf("a purge with a wildcard and without the right to read: %q, and %d entries became %d", failure, before, after)
	}

	must.In(t).Get(root.ChangeUsers(ctx, client.GrantSpan("reader", client.MayWrite, client.Key("/b/*"))))
	_, failure = ask(t, as("reader", leader), message("$KV.b.*", "", "KV-Operation", "PURGE", "Nats-Rollup", "sub"))
	if after := must.In(t).Get(kv.Status(ctx)).Values(); !strings.HasPrefix(failure, "10003") || after != before {
		t.Errorf("a purge with the right to write only its marker: %q, and %d entries became %d", failure, before, after)
	}

	partial := must.In(t).Get(must.In(t).Get(jetstream.New(as("partial", leader))).KeyValue(ctx, "b"))
	if e, err := partial.GetRevision(ctx, "secret", secret); err == nil {
		t.Errorf("a get by revision shows %s", describe(e))
	}
	if reply, _ := ask(t, as("nobody", leader), message("$JS.API.STREAM.NAMES", "")); strings.Contains(string(reply.Data), "KV_b") {
		t.Errorf("a user without rights sees %s", reply.Data)
	}
	ask(t, as("root", leader), consumerRequest("b", `"name":"roots","inactive_threshold":600000000000`))
	if _, failure := ask(t, as("nobody", leader), message("$JS.API.CONSUMER.MSG.NEXT.KV_b.roots", "1")); !strings.HasPrefix(failure, "409") {
		t.Errorf("a pull from another user's consumer: %q", failure)
	}

	t.Run("revocation ends watches", func(t *testing.T) {
		// The node closes the reader's connection. It leaves that of a user who loses a range without
		// subjects of its own, and must end the watch by itself.
		odd := client.Interval("/b/s"+strings.Repeat("a", api.MaxSubjectKeyBytes), "/b/t")
		must.In(t).Get(root.ChangeUsers(ctx, client.GrantSpan("partial", client.MayRead, odd)))
		reader := must.In(t).Get(must.In(t).Get(jetstream.New(as("reader", (leader+1)%3))).KeyValue(ctx, "b"))
		watches := []jetstream.KeyWatcher{watch(t, reader, "secret"), watch(t, partial, "secret")}
		for _, w := range watches {
			expect(t, w, "secret=1", "current")
		}
		must.In(t).Get(root.ChangeUsers(ctx, client.RevokeRole("reader", "reader"), client.RevokeSpan("partial", odd)))
		put(t, kv, "secret", "2")
		for _, w := range watches {
			expect(t, w, "closed")
		}
	})
}

func TestTLS(t *testing.T) {
	t.Parallel()
	c, dir := start(t, harness.Options{Nodes: 1, OwnUsers: true}), t.TempDir()
	enableUsers(t, c)
	ca := must.In(t).Get(authority.Create(dir, false))
	node := must.In(t).Get(ca.Issue(authority.Request{Kind: certs.Node, Name: "node", Hosts: []string{"127.0.0.1"}}, false))
	user := must.In(t).Get(ca.Issue(authority.Request{Kind: certs.User, Name: "root"}, false))
	c.Nodes[0].Restart("--ca-file", node.CA, "--cert-file", node.Cert, "--key-file", node.Key, "--client-cert-auth")
	nc := connect(t, c.URLs[0], nats.RetryOnFailedConnect(true), nats.Secure(&tls.Config{}), nats.RootCAs(user.CA), nats.ClientCert(user.Cert, user.Key))
	c.Until("a connection", func(context.Context) bool { return nc.IsConnected() })
	kv := bucketOf(t, nc, jetstream.KeyValueConfig{Bucket: "b"})
	w := watch(t, kv, ">")
	put(t, kv, "a", "1")
	expect(t, w, "current", "a=1")
}
