package etcddb

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func temporary(t *testing.T) *File {
	f := must.In(t).Get(Temporary(t.TempDir()))
	t.Cleanup(f.Abandon)
	return f
}

// changesOf returns the sorted changes of an unfinished file.
func changesOf(t *testing.T, f *File) (all []string) {
	must.OK(t, f.keys.each(func(k, v []byte) error {
		all = append(all, string(k), string(v))
		return nil
	}))
	return all
}

func TestAddEncodedIsLikeAdd(t *testing.T) {
	reordered := manyKeys(3)
	for i, kv := range reordered.Kvs {
		kv.ModRevision, kv.TtlMillis, kv.BucketOwned, reordered.Subs = 2, int64(i), i == 1, append(reordered.Subs, int64(5-i))
	}
	for _, pages := range [][]*kvpb.BackupPage{newStory(1).pages, newStory(2).pages, {reordered}} {
		decoded, encoded := temporary(t), temporary(t)
		for _, p := range pages {
			must.OK(t, decoded.Add(p))
			must.OK(t, encoded.AddEncoded(must.In(t).Get(proto.Marshal(p))))
		}
		must.DeepEqual(t, changesOf(t, encoded), changesOf(t, decoded))
		must.Equal(t, encoded.revision, decoded.revision)
		must.Equal(t, encoded.bytes, decoded.bytes) // the leases
	}
}

func TestAddEncodedAllocatesNothingForEachKey(t *testing.T) {
	const keys = 10_000
	f, page := temporary(t), must.In(t).Get(proto.Marshal(manyKeys(keys)))
	if n := testing.AllocsPerRun(1, func() { must.OK(t, f.AddEncoded(page)) }); n > keys/100 {
		t.Errorf("%v allocations for %d keys", n, keys)
	}
}

func TestAddEncodedRefusesMalformedPages(t *testing.T) {
	for _, page := range []string{"\x32\x05a", "\x32\x02\x0a\x05", "\x3a\x01\x08"} { // the page, a key, a lease
		must.Equal(t, temporary(t).AddEncoded([]byte(page)) != nil, true)
	}
}
