package upgrade

import (
	"errors"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// A node that ignored the field would return all keys as if they were one level.
func TestFoldersAreRefusedByReleases(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, released string) {
		if harness.IsPrevious(released) {
			released = harness.SeventhRelease(t) // the newest without folders
		}
		ctx, cl := waittest.Context(t), single(t, released).Client()
		must.Get(cl.Put(ctx, "/a/b", nil))
		if page, err := cl.Range(ctx, client.All(), client.Folders()); !errors.Is(err, client.ErrBadRequest) {
			t.Errorf("protobuf: %+v, %v", page, err)
		}
		reply := must.Get(cl.Conn().RequestWithContext(ctx, api.SubjectList, []byte(`{"folders":true}`)))
		if reply.Header.Get(api.HeaderError) != string(api.KindBadRequest) {
			t.Errorf("JSON: %s", reply.Data)
		}
	})
}
