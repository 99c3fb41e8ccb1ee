package natsbus

import (
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestReleaseAccounts(t *testing.T) {
	b := startClient(t, users("7", "8", "9").config("a"))
	mirror(t, b)
	route, got := openRoute(t, b)
	connected := dial(t, b, as("8"))
	dial(t, b, as("9")).Close()
	dial(t, b, as("7")).Close()
	mustEventually(t, "the clients leave", func() bool { return len(b.Traffic(false)) == 1 })

	deleted := must.In(t).Get(b.server.NATS.LookupAccount("7"))
	mustEventually(t, "the release", func() bool {
		b.ReleaseAccounts(func(principal string) bool { return principal == "9" })
		return !slices.Contains(b.logins.Accounts(), "7")
	})
	must.OK(t, route.Flush(t.Context()))
	if deleted.NumServiceImports() != 0 || deleted.TotalSubs() != 0 || len(b.logins.Accounts()) != 2 {
		t.Errorf("%d imports and %d subscriptions are left, and %d accounts", deleted.NumServiceImports(), deleted.TotalSubs(), len(b.logins.Accounts()))
	}
	if got := answer(t, connected, "kv.get.a"); got != As("8")+"kv.get.a" {
		t.Errorf("a client that was still connected asks on %s", got)
	}
	// A caller with an outdated list of users may release the account of a new one.
	returned := dial(t, b, as("7"))
	if subject := answer(t, returned, "kv.get.a"); subject != As("7")+"kv.get.a" {
		t.Errorf("a principal that has returned asks on %s", subject)
	}
	checkRoute(t, route, got, returned, "7")
}
