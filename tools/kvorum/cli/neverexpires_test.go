package cli_test

import (
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// newBucketEditor returns an editor of a cluster with the bucket b, in which revision 2 has put /b/k with "Nats-TTL: never".
func newBucketEditor(t *testing.T) *editor {
	t.Helper()
	e := newEditor(t)
	bucket := &kvpb.BucketSetRequest{Name: "b", Settings: &kvpb.BucketSettings{AllowTtl: true, History: 9}}
	must.OK(t, e.cluster.Client().Call(t.Context(), api.SubjectBucketSet, bucket, new(kvpb.BucketResponse)))
	e.putForever("1")
	return e
}

// putForever puts /b/k through its bucket, with "Nats-TTL: never".
func (e *editor) putForever(value string) {
	put := &kvpb.BucketWriteRequest{Key: []byte("/b/k"), Value: []byte(value), TtlMillis: -1}
	must.OK(e.t, e.cluster.Client().Call(e.t.Context(), api.SubjectBucketWrite, put, new(kvpb.BucketWriteResponse)))
}

func (e *editor) current(key string) client.KeyValue {
	return must.In(e.t).Get(e.cluster.Client().GetAt(e.t.Context(), key, client.Moment{}))
}

func TestEditsKeepNeverExpires(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		lines []string
		key   string
		want  bool
	}{
		"incr":                    {[]string{"incr /b/k"}, "/b/k", true},
		"cp":                      {[]string{"cp /b/k /b/copy"}, "/b/copy", true},
		"mv":                      {[]string{"mv /b/k /b/copy"}, "/b/copy", true},
		"mv to the same value":    {[]string{"put /plain 1", "mv /b/k /plain"}, "/plain", true},
		"cp over the key":         {[]string{"put /plain 2", "cp --force /plain /b/k"}, "/b/k", true},
		"undo of a delete":        {[]string{"del /b/k", "undo 3"}, "/b/k", true},
		"undo of the same value":  {[]string{"put /b/k 1", "undo 3"}, "/b/k", true},
		"revert":                  {[]string{"put /b/k 2", "revert --to 2 /b/"}, "/b/k", true},
		"revert to a plain value": {[]string{"put /b/k 1", "undo 3", "revert --to 3 /b/"}, "/b/k", false},
	} {
		t.Run(name, func(t *testing.T) {
			e := newBucketEditor(t)
			e.do(c.lines...)
			kv := e.current(c.key)
			must.Equal(t, kv.NeverExpires, c.want)
			must.Equal(t, kv.BucketOwned, c.key != "/plain")
		})
	}
}

// A retained version does not record the setting, so the key keeps the one that it has.
func TestRevertToARetainedVersionKeepsNeverExpires(t *testing.T) {
	t.Parallel()
	e := newBucketEditor(t)
	e.putForever("2")
	must.OK(t, e.cluster.Client().Call(t.Context(), api.SubjectCompact, &kvpb.CompactRequest{Revision: 3}, new(kvpb.CompactResponse)))
	e.expect("revert --to 2 /b/", 0, `"/b/k" keeps "Nats-TTL: never"`)
	kv := e.current("/b/k")
	must.Equal(t, string(kv.Value), "1")
	must.Equal(t, kv.NeverExpires, true)
}
