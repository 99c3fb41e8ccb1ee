package keycmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/kvorumtest"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

func TestLogSinceReadsNoOlderChanges(t *testing.T) {
	ctx, c := t.Context(), kvorumtest.Start(t).Client()
	older := c.Txn()
	for i := range 100 {
		older.Then(client.Put(fmt.Sprint("/p/", i), nil))
	}
	must.In(t).Get(older.Commit(ctx))
	must.In(t).Get(c.Put(ctx, "/p/7", nil))
	change := must.In(t).Get(c.Get(ctx, "/p/7"))
	for _, from := range []client.Moment{{Revision: change.ModRevision}, {Time: change.Time}} {
		q := logQuery{span: client.Prefix("/p/"), from: from}
		q.after = must.In(t).Get(q.lastOlderRevision(ctx, c))
		last, printed, err := q.print(ctx, &subcommand.Session{Out: new(strings.Builder), Client: c, Output: "json"})
		must.OK(t, err)
		must.Equal(t, printed, 1)
		must.Equal(t, len(last.Events), 1)
	}
}
