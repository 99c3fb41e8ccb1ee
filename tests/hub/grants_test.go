package hub

import (
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
	"github.com/kvorum/kvorum/tests/hub/hubtest"
)

// After a grant, a subscriber behind a link gets what has changed while the link could not read it. No other key is sent again.
func TestGrantSendsOnlyTheNewlyReadableKeys(t *testing.T) {
	ctx := begin(t)
	c := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1, Doors: true, OwnUsers: true})
	grant := func(prefix string) *client.AuthChange {
		return client.GrantSpan("app", client.MayRead, client.Prefix(prefix))
	}
	root := c.EnableUsers(client.AddUser(&client.Login{Name: "hub", Password: "p"}), client.AddRole("app"),
		grant("/web/"), grant("/db/"), client.GrantRole("hub", "app"))
	put := func(key, value string) int64 { return must.In(t).Get(root.Put(ctx, key, []byte(value))).Revision }
	awaitDelivery := func(revision int64) {
		waittest.Until(t, "the delivery", func() bool {
			status := new(kvpb.StatusResponse)
			err := root.Call(ctx, api.SubjectStatus+"."+c.Nodes[0].Name, &kvpb.StatusRequest{Diagnostics: true}, status)
			return err == nil && status.GetDiagnostics().GetDelivery().GetRevision() >= revision
		})
	}
	put("/db/gone", "older than the link")
	awaitDelivery(put("/jobs/old", "older than the link"))
	h := hubtest.Start(t, hubtest.Options{Stores: []hubtest.Store{{Cluster: c, Login: "hub:p"}}, Servers: 1, Config: steady})
	sub := must.In(t).Get(h.Conn(hubtest.App, 0).SubscribeSync("kvwatch.>"))
	h.Await()

	// eventsAfter changes the permissions, which closes the link. It returns the events that the link gets when it is back. The
	// last one is a marker, which it leaves out.
	markers := 0
	eventsAfter := func(change *client.AuthChange, whileDown func()) (events []string) {
		h.Servers[0].Signal(syscall.SIGSTOP)
		must.In(t).Get(root.ChangeUsers(ctx, change))
		whileDown()
		markers++
		revision := put("/web/"+strconv.Itoa(markers), "marker")
		awaitDelivery(revision)
		h.Servers[0].Signal(syscall.SIGCONT)
		for {
			m := must.In(t).Get(sub.NextMsgWithContext(ctx))
			if m.Subject == "kvwatch.web."+strconv.Itoa(markers) {
				awaitDelivery(revision) // the link has confirmed it
				return events
			}
			events = append(events, m.Header.Get(api.HeaderEvent)+" "+strings.TrimPrefix(m.Subject, api.SubjectWatch))
		}
	}

	must.DeepEqual(t, eventsAfter(client.RevokeSpan("app", client.Prefix("/db/")), func() {
		put("/db/primary", "new")
		must.In(t).Get(root.Delete(ctx, "/db/gone"))
		put("/jobs/new", "1")
		put("/cache/a", "1")
		put("/secret", "1")
	}), nil)
	must.DeepEqual(t, eventsAfter(grant("/jobs/"), func() {}), []string{"put jobs.new"})
	must.DeepEqual(t, eventsAfter(grant("/db/"), func() {}), []string{"put db.primary", "delete db.gone"})
	must.DeepEqual(t, eventsAfter(grant("/cache/"), func() {
		must.In(t).Get(root.Compact(ctx, put("/secret", "2"), true))
	}), []string{"put cache.a"})
	// The link has had these permissions before.
	must.DeepEqual(t, eventsAfter(client.RevokeSpan("app", client.Prefix("/cache/")), func() {}), nil)
}
