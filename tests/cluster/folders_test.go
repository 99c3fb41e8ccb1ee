package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvjson"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestFolders(t *testing.T) {
	t.Parallel()
	c := startWithUsers(t, harness.Options{Nodes: 1})
	ctx, root, reader := bounded(t), clientAs(t, c, 0, "root"), clientAs(t, c, 0, "reader")
	longest := "/a/" + strings.Repeat("l", api.MaxKeyBytes-4) + "/"
	for _, key := range []string{"/a/", "/a//b", "/a/x-y", "/a/x/", "/a/x/1", "/a/x/2/3", "/a/\xff/k", longest, "/a/gone/k"} {
		must.In(t).Get(root.Put(ctx, key, nil))
	}
	must.In(t).Get(root.Delete(ctx, "/a/gone/k"))
	want := []string{"/a/ false", "/a// true", longest + " true", "/a/x false", "/a/x-y false", "/a/x/ true", "/a/\xff/ true"}
	check := func(how string, got []string) {
		t.Helper()
		if !slices.Equal(got, want) {
			t.Errorf("%s: %.20q", how, got)
		}
	}
	lines := func(body []byte) (got []string) {
		var page kvpb.RangeResponse
		must.OK(t, kvjson.Unmarshal(body, &page))
		for _, kv := range page.Kvs {
			got = append(got, fmt.Sprintf("%s %v", kv.Key, kv.Folder))
		}
		return got
	}

	var got []string
	for kv, err := range reader.List(ctx, client.Prefix("/a/"), client.Folders(), client.Limit(1)) {
		must.OK(t, err)
		got = append(got, fmt.Sprintf("%s %v", kv.Key, kv.Folder))
	}
	check("List", got)

	answers := askBatch(t, reader.Conn(), api.SubjectBatch,
		&kvpb.BatchPart{Subject: "kv.list.a", Body: []byte(`{"folders":true}`)}, &kvpb.BatchPart{Subject: "kv.list", Body: []byte(`{"folders":true}`)})
	check("a batch", lines(answers[0].Body))
	if !strings.Contains(string(answers[1].Body), string(api.KindPermissionDenied)) {
		t.Errorf("the reader lists all folders: %s", answers[1].Body)
	}

	got = nil
	for body := `{"folders":true,"max_bytes":1}`; body != ""; {
		reply := answered(t, reader.Conn(), &nats.Msg{Subject: "kv.list.a", Data: []byte(body)}).Data
		got = append(got, lines(reply)...)
		var page struct{ Continue, Count string }
		must.OK(t, json.Unmarshal(reply, &page))
		if page.Count != "" {
			t.Errorf("a page has a count: %s", reply)
		}
		body = ""
		if page.Continue != "" {
			body = fmt.Sprintf(`{"folders":true,"max_bytes":1,"continue":%q}`, page.Continue)
		}
		must.In(t).Get(root.Put(ctx, "/a/z/later", nil))
	}
	check("kv.list", got)

	_, err := root.Txn().Then(client.Put("/c", nil), client.Range(client.Prefix("/"), client.Folders())).Commit(ctx)
	if !errors.Is(err, client.ErrBadRequest) {
		t.Errorf("a transaction: %v", err)
	}
	for kv, err := range root.ListAt(ctx, client.Prefix("/"), client.Moment{Revision: 2}, client.Folders()) {
		if !errors.Is(err, client.ErrBadRequest) {
			t.Errorf("ListAt: %v, %v", kv, err)
		}
	}
}
