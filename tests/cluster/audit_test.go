package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestAuditLogNamesWhoActed(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "audit")
	c := startWithUsers(t, harness.Options{Nodes: 1, NodeFlags: []string{"--audit-log", path}})
	ctx := bounded(t)
	logged := func(pattern string) {
		t.Helper()
		c.Until(pattern, func(context.Context) bool {
			file, err := os.ReadFile(path)
			return err == nil && regexp.MustCompile(pattern).Match(file)
		})
	}

	must.OK(t, must.Err(clientAs(t, c, 0, "reader").Conn().SubscribeSync("kvwatch.b.>")))
	logged(`"user":"reader","operation":"subscribe","address":"127[^"]+","subject":"kvwatch.b.>".*"outcome":"denied"`)

	c.Operator(0)
	logged(`"secret":true,"operation":"connect"`)

	root := clientAs(t, c, 0, "root")
	must.OK(t, must.Err(root.Conn().RequestWithContext(ctx, api.SubjectTxn, []byte("{"))))
	logged(`"user":"root","operation":"txn","error":"bad_request","outcome":"failed"`)

	if err := root.Disconnect(ctx, "nowhere:7"); api.KindOf(err) != api.KindNotFound {
		t.Errorf("closing an unknown connection: %v", err)
	}
	logged(`"operation":"disconnect","connection":"nowhere:7","error":"not_found"`)

	must.OK(t, must.Err(root.ChangeUsers(ctx, client.SetLimits("reader", &client.Limits{Connections: 1}))))
	c.Until("a refused connection", func(context.Context) bool {
		nc, err := nats.Connect(c.URLs[0], nats.UserInfo("reader", "reader"))
		nc.Close()
		return strings.Contains(fmt.Sprint(err), "maximum account")
	})
	logged(`"user":"reader","operation":"connect","address":"127[^"]+","error":"overloaded","outcome":"failed"`)

	must.OK(t, must.Err(root.ChangeUsers(ctx, client.DisableUsers())))
	logged(`"user":"root","operation":"auth-change".*disable.*"outcome":"ok","revision":\d+,"auth_revision":\d+`)
}
