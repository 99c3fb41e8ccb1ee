package cli_test

import (
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/cli"
)

// A bucket's purge takes effect with its first step. So no command may find that /b/z already has the wanted value.
func TestPlansWaitForABucketsPurge(t *testing.T) {
	t.Parallel()
	file := must.TempFile(t, "b.json", `{"z": "v"}`)
	for name, c := range map[string]struct {
		line string
		code int
	}{
		"cp": {"cp /saved /b/z", cli.ExitOK}, "apply": {"apply " + file + " /b/", cli.ExitOK},
		"revert": {"revert --to 3 /b/z", cli.ExitOK}, "undo": {"undo --continue 4 /b/z", cli.ExitNo},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e := newEditor(t)
			ctx, cl := t.Context(), e.cluster.Client()
			must.OK(t, cl.Call(ctx, api.SubjectBucketSet, &kvpb.BucketSetRequest{Name: "b", Settings: &kvpb.BucketSettings{}}, new(kvpb.BucketResponse)))
			e.do("put /saved v")
			must.In(t).Get(cl.Put(ctx, "/b/z", []byte("v"), client.WithBucketOwned()))
			e.do("put /b/z other", "put /b/z v")
			for i := range 50 {
				txn := cl.Txn()
				for j := range api.MaxTxnOps {
					txn.Then(client.Put(fmt.Sprintf("/b/%d-%d", i, j), nil, client.WithBucketOwned()))
				}
				must.In(t).Get(txn.Commit(ctx))
			}
			var first kvpb.BucketPurgeResponse
			must.OK(t, cl.Call(ctx, api.SubjectBucketPurge, &kvpb.BucketPurgeRequest{Bucket: "b", Filter: []byte("/b/*"), Background: true}, &first))
			must.Equal(t, len(first.GetNext()) > 0, true)

			e.expect(c.line+" --timeout 3m", c.code)
			if c.code == cli.ExitOK {
				must.Equal(t, e.expect("get /b/z --timeout 3m", 0), "v\n")
			}
		})
	}
}
