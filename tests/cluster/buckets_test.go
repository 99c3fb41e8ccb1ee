package cluster

import (
	"context"
	"crypto/rand"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvjson"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// A user with rights in a part of a bucket can open it, and learns nothing about the other keys.
func TestBucketRights(t *testing.T) {
	t.Parallel()
	c := startWithUsers(t, harness.Options{Nodes: 1})
	ctx, root := bounded(t), clientAs(t, c, 0, "root")
	if _, err := root.ChangeUsers(ctx, client.AddUser(&client.Login{Name: "part", Password: "part"}), client.AddRole("part"),
		client.GrantSpan("part", client.MayRead, client.Prefix("/a/open/")), client.GrantRole("part", "part")); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"a", "b"} {
		must.OK(t, root.Call(ctx, api.SubjectBucketSet, &kvpb.BucketSetRequest{Name: name}, &kvpb.BucketResponse{}))
	}
	var written kvpb.TxnResponse
	put := func(key string) *kvpb.RequestOp {
		return &kvpb.RequestOp{Request: &kvpb.RequestOp_Put{Put: &kvpb.PutRequest{Key: []byte(key)}}}
	}
	must.OK(t, root.Call(ctx, api.SubjectTxn, &kvpb.TxnRequest{Success: []*kvpb.RequestOp{put("/a/secret"), put("/a/open/k")}}, &written))
	filter := func(f string) proto.Message {
		return &kvpb.BucketEntriesRequest{Bucket: "a", Filters: [][]byte{[]byte(f)}}
	}
	const denied, hidden = "permission_denied", `"state":{"entries":"0","keys":"0","bytes":"0","hidden":true}`
	byRevision := &kvpb.BucketGetRequest{Bucket: "a", Revision: written.Revision}
	users := map[string]*client.Client{}
	for _, name := range []string{"part", "reader", "writer", "nobody"} {
		users[name] = clientAs(t, c, 0, name)
	}
	for _, r := range []struct {
		user, subject string
		ask, answer   proto.Message
		want          string
	}{
		{"reader", api.SubjectBucketInfo, &kvpb.BucketInfoRequest{Name: "a"}, &kvpb.BucketResponse{}, `"entries":"3"`},
		{"part", api.SubjectBucketInfo, &kvpb.BucketInfoRequest{Name: "a"}, &kvpb.BucketResponse{}, hidden},
		{"writer", api.SubjectBucketInfo, &kvpb.BucketInfoRequest{Name: "a"}, &kvpb.BucketResponse{}, hidden},
		{"part", api.SubjectBucketInfo, &kvpb.BucketInfoRequest{Name: "b"}, &kvpb.BucketResponse{}, denied},
		{"part", api.SubjectBucketInfo, &kvpb.BucketInfoRequest{Name: "none"}, &kvpb.BucketResponse{}, denied},
		{"part", api.SubjectBucketList, &kvpb.BucketListRequest{}, &kvpb.BucketListResponse{}, hidden + `}],"total":"1"`},
		{"nobody", api.SubjectBucketList, &kvpb.BucketListRequest{}, &kvpb.BucketListResponse{}, `"buckets":[],"total":"0"`},
		{"reader", api.SubjectBucketGet, byRevision, &kvpb.BucketGetResponse{}, "/a/secret"},
		{"part", api.SubjectBucketGet, byRevision, &kvpb.BucketGetResponse{}, "/a/open/k"},
		{"part", api.SubjectBucketGet, &kvpb.BucketGetRequest{Bucket: "a", Key: []byte("/a/secret")}, &kvpb.BucketGetResponse{}, denied},
		{"part", api.SubjectBucketEntries, filter("/a/open/*"), &kvpb.BucketEntriesResponse{}, "/a/open/k"},
		{"part", api.SubjectBucketEntries, filter("/a/*/k"), &kvpb.BucketEntriesResponse{}, denied},
		{"part", api.SubjectBucketPurge, &kvpb.BucketPurgeRequest{Bucket: "a", Filter: []byte("/a/open/>")}, &kvpb.BucketPurgeResponse{}, denied},
		{"writer", api.SubjectBucketWrite, &kvpb.BucketWriteRequest{Key: []byte("/a/k"), ExpectedRevision: new(int64)}, &kvpb.BucketWriteResponse{}, denied},
	} {
		got := string(api.KindOf(users[r.user].Call(ctx, r.subject, r.ask, r.answer)))
		if got == "" {
			text, err := kvjson.Marshal(r.answer)
			got = string(text)
			if err != nil {
				t.Fatal(err)
			}
		}
		if !strings.Contains(got, r.want) || r.user != "reader" && strings.Contains(got, "secret") {
			t.Errorf("%s %v by %s: %s, want %s", r.subject, r.ask, r.user, got, r.want)
		}
	}
}

// Past the quota, a bucket's keys can be deleted, but no marker can be added for another key.
func TestBucketPastQuota(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, NodeFlags: []string{"--quota-bytes=2000000"}})
	ctx, cl := bounded(t), clientAs(t, c, 0, "root")
	must.OK(t, cl.Call(ctx, api.SubjectBucketSet, &kvpb.BucketSetRequest{Name: "a"}, &kvpb.BucketResponse{}))
	write := func(operation kvpb.BucketWriteRequest_Operation, key string, value []byte) error {
		return cl.Call(ctx, api.SubjectBucketWrite, &kvpb.BucketWriteRequest{Key: []byte(key), Operation: operation, Value: value}, &kvpb.BucketWriteResponse{})
	}
	must.OK(t, write(kvpb.BucketWriteRequest_DELETE, "/a/k", nil)) // space is scarce, but not used up
	c.Until("the quota to be exceeded", func(context.Context) bool {
		value := make([]byte, 1<<20)
		rand.Read(value)
		return api.KindOf(write(kvpb.BucketWriteRequest_PUT, "/a/k", value)) == api.KindNoSpace &&
			api.KindOf(write(kvpb.BucketWriteRequest_DELETE, "/a/"+rand.Text(), nil)) == api.KindNoSpace
	})
	if err := write(kvpb.BucketWriteRequest_DELETE, "/a/k", nil); err != nil {
		t.Error(err)
	}
	if err := cl.Call(ctx, api.SubjectBucketDelete, &kvpb.BucketDeleteRequest{Bucket: "a"}, &kvpb.BucketPurgeResponse{}); err != nil {
		t.Error(err)
	}
}
