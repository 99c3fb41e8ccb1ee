package cluster

import (
	"path/filepath"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

// Two of three nodes are lost permanently, and there is no backup: the third one has everything,
// and a new cluster begins with that.
func TestSurvivorsData(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{})
	ctx, cl := bounded(t), c.Client()
	put, err := cl.Put(ctx, "/a", []byte("kept"))
	must.OK(t, err)
	sameDigests(t, c) // the survivor knows that it is committed
	harness.Wipe(c.Nodes[1:]...)
	file := filepath.Join(t.TempDir(), "backup")
	harness.Run(t, "kvorum", "snapshot", "save", "--serializable", file, "--server", c.URLs[0])
	c.Nodes[0].Restore(file)
	harness.StartAll(c.Nodes)
	awaitVoters(t, c, cl, 3)
	if got, err := cl.Get(ctx, "/a"); err != nil || string(got.Value) != "kept" || got.ModRevision != put.Revision {
		t.Errorf("%+v, %v", got, err)
	}
}
