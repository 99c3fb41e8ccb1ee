package cli_test

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/cli"
)

// awaitCompactionAtFanout waits until the fan-out, which answers watch and history from its own memory, has learned of a compaction.
func (e *editor) awaitCompactionAtFanout(revision int64) {
	e.t.Helper()
	c := e.cluster.Client()
	waittest.Until(e.t, "the fan-out to learn of the compaction", func() bool {
		var sync kvpb.SyncResponse
		must.OK(e.t, c.Call(e.t.Context(), api.SubjectSync, &kvpb.SyncRequest{}, &sync))
		return sync.GetCompacted() == revision
	})
}

func TestPurgeCompactsOnlyAsFarAsNeeded(t *testing.T) {
	t.Parallel()
	for _, removal := range []string{"del /app/token", "put /app/token new"} {
		t.Run(removal, func(t *testing.T) {
			t.Parallel()
			e := newEditor(t)
			e.do("retain /app/ --versions 5", "put /app/token s3cret", removal, "put /db old", "put /db new", "put /app/later 1")
			must.Equal(t, e.expect("get /app/token --at 2", 0), "s3cret\n")

			e.do("retain /app/ --purge --compact")
			e.expect("get /app/token --at 2", cli.ExitError, "compacted")
			must.Equal(t, strings.Contains(e.expect("log -o json", 0), "s3cret"), false)
			must.Equal(t, e.expect("get /db --revision 4", 0), "old\n")
			e.do("retain /app/ --purge")
		})
	}
}

func TestPurgeWithoutEarlierValuesDoesNotCompact(t *testing.T) {
	t.Parallel()
	e := newEditor(t)
	e.do("put /db old", "put /db new", "put /app/token 1")
	e.expect("retain /app/tokn --purge --compact", cli.ExitNo, "nothing matches")
	e.do("retain /app/token --purge --compact", "retain /app/token --purge")
	must.Equal(t, e.expect("get /db --revision 2", 0), "old\n")
}

func TestPurgeOfAValueThatItsRevisionDeleted(t *testing.T) {
	t.Parallel()
	e := newEditor(t)
	must.In(t).Get(e.cluster.Client().Txn().Then(client.Put("/a", []byte("s3cret")), client.DeleteRange(client.Interval("/a", ""))).Commit(t.Context()))
	e.expect("retain /a --purge --compact", cli.ExitError, "write any key")
	e.do("put /other 1", "retain /a --purge --compact")
	e.awaitCompactionAtFanout(3)
	for _, line := range []string{"log -o json", "history -o json", "history -o json --from 2", "get /a --at 2"} {
		_, stdout, _ := run(t, "", append(strings.Fields(line), e.flags...)...)
		if strings.Contains(stdout, "s3cret") {
			t.Errorf("kvorum %s: %s", line, stdout)
		}
	}
}

func TestPurgeOfAValueThatTheCompactedRevisionDeleted(t *testing.T) {
	t.Parallel()
	e := newEditor(t)
	c := e.cluster.Client()
	must.In(t).Get(c.Txn().Then(client.Put("/a", []byte("s3cret")), client.DeleteRange(client.Interval("/a", ""))).Commit(t.Context()))
	e.do("put /other 1")
	must.In(t).Get(c.Compact(t.Context(), 2, true))
	must.Equal(t, strings.Contains(e.expect("watch --from 2 --limit 1 /a", 0), "s3cret"), true)
	e.do("retain /a --purge --compact")
	e.awaitCompactionAtFanout(3)
	e.expect("watch --from 2 --limit 1 /a", cli.ExitError, "compacted")
}
