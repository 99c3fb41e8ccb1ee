package cli_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/kvorumtest"
	"github.com/kvorum/kvorum/tools/kvorum/cli"
)

func TestFailedDelPrintsWhatItDeleted(t *testing.T) {
	c := kvorumtest.Start(t, kvorumtest.User("alice", "secret", "/own/"))
	must.In(t).Get(c.Client().Put(t.Context(), "/own/a", []byte("old value")))
	code, stdout, stderr := run(t, "", "del", "--prev", "/own/a", "/other", "--server", c.URL(), "--user", "alice:secret")
	if code != cli.ExitError || !strings.Contains(stdout, "old value") || !strings.Contains(stderr, "/other, after 1 keys were deleted") {
		t.Errorf("exit code %d, %q, %s", code, stdout, stderr)
	}
}

func TestLongDeleteSuggestsParts(t *testing.T) {
	for deleted, suggests := range map[int64]bool{50_000: false, 50_001: true} {
		url := cluster(t, map[string]func(*nats.Msg) *nats.Msg{
			"kv.delete-range": func(*nats.Msg) *nats.Msg { return answer(&kvpb.DeleteRangeResponse{Revision: 20, Deleted: deleted}) },
			"kv.range":        func(*nats.Msg) *nats.Msg { return answer(&kvpb.RangeResponse{Revision: 20, Count: 1}) },
		})
		code, stdout, stderr := run(t, "", "del", "--prefix", "/many/", "--server", url)
		if code != 0 || strings.Contains(stderr, "--parts") != suggests {
			t.Errorf("%d keys: exit code %d, stdout %q, stderr %q", deleted, code, stdout, stderr)
		}
	}
}

func TestDelInPartsOutlastsCompactions(t *testing.T) {
	t.Parallel()
	c := kvorumtest.Start(t)
	const txns, each = 12, 100
	for i := range txns { // long keys, so that the listing has several pages
		txn := c.Client().Txn()
		for j := range each {
			txn.Then(client.Put(fmt.Sprintf("/long/%04000d", i*each+j), nil))
		}
		must.In(t).Get(txn.Commit(t.Context()))
	}
	compact := writerFunc(func(progress string) {
		t.Log(progress)
		last := must.In(t).Get(c.Client().Put(t.Context(), "/other", nil))
		must.In(t).Get(c.Client().Compact(t.Context(), last.Revision, false))
	})
	var out strings.Builder
	code := cli.Main(t.Context(), []string{"del", "--prefix", "--parts", "/long/", "--server", c.URL()},
		cli.Streams{In: strings.NewReader(""), Out: &out, Err: compact})
	if code != 0 || out.String() != fmt.Sprintln(txns*each) {
		t.Errorf("exit code %d, after %q keys", code, out.String())
	}
}
