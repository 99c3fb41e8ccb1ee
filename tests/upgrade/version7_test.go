package upgrade

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// What needs cluster version 7 is refused by a new leader until the last member of 0.4.0 is upgraded, and revert still works
// meanwhile. After the upgrade, the command line of 0.4.0 reads a revision that puts and deletes one key.
func TestVersion7(t *testing.T) {
	released := harness.FourthRelease(t)
	c := harness.StartFrom(t, released, harness.Options{Fanouts: 1})
	c.AwaitVersion(len(c.Nodes), 6)
	kvorum := func(programs, name string, args ...string) string {
		args = append([]string{name, "--server", c.URLs[0], "--timeout", "30s"}, args...)
		return harness.Output(t, exec.Command(filepath.Join(programs, "kvorum"), args...))
	}
	upgradeMajority(c)
	harness.RestartFrom(harness.Bin(), c.Fanouts...)
	ctx, cl := waittest.Context(t), c.ClientOf(0)

	const putAndDelete = `{"then":[{"txn":{"then":[{"put":{"key":"/k","value":"transient"}}]}},{"txn":{"then":[{"delete":{"key":"/k"}}]}}]}`
	for _, body := range []string{putAndDelete, `{"dry_run":true,"then":[{"put":{"key":"/k","value":""}}]}`} {
		reply := must.Get(cl.Conn().RequestWithContext(ctx, api.SubjectTxn, []byte(body)))
		if !strings.Contains(string(reply.Data), "needs cluster version 7") {
			t.Errorf("%s is answered with %s", body, reply.Data)
		}
	}
	var written kvpb.BucketWriteResponse
	must.OK(t, cl.Call(ctx, api.SubjectBucketSet, &kvpb.BucketSetRequest{Name: "b"}, &kvpb.BucketResponse{}))
	must.OK(t, cl.Call(ctx, api.SubjectBucketWrite, &kvpb.BucketWriteRequest{Key: []byte("/b/k")}, &written))
	deleteAndRevert := func() {
		must.Get(cl.Delete(ctx, "/b/k"))
		kvorum(harness.Bin(), "revert", "--dry-run", "--to", fmt.Sprint(written.Revision), "/b/")
		kvorum(harness.Bin(), "revert", "--to", fmt.Sprint(written.Revision), "/b/")
		must.Get(cl.Get(ctx, "/b/k"))
	}
	deleteAndRevert()

	c.Nodes[2].From(harness.Bin())
	c.Nodes[2].Start()
	c.AwaitVersion(len(c.Nodes), roster.Version)
	deleteAndRevert()
	must.OK(t, cl.Call(ctx, api.SubjectBucketDelete, &kvpb.BucketDeleteRequest{Bucket: "b"}, &kvpb.BucketPurgeResponse{}))
	if _, err := cl.Get(ctx, "/b/k"); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("the reverted key has survived its bucket: %v", err)
	}
	must.Get(cl.Txn().Then(cl.Txn().Then(client.Put("/k", []byte("transient"))).Op(), cl.Txn().Then(client.Delete("/k")).Op()).Commit(ctx))
	if log := kvorum(released, "log", "-o", "json", "/k"); strings.Count(log, "\n") != 2 || !strings.Contains(log, "transient") {
		t.Errorf("the released command line prints\n%s", log)
	}
}
