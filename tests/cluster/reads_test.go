package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvjson"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// putMany puts so many keys /many/000000... with a value each.
func putMany(t *testing.T, ctx context.Context, cl *client.Client, count int, value []byte) {
	t.Helper()
	for i := 0; i < count; {
		txn := cl.Txn()
		for range api.MaxTxnOps {
			txn.Then(client.Put(fmt.Sprintf("/many/%06d", i), value))
			i++
		}
		must.OK(t, must.Err(txn.Commit(ctx)))
	}
}

// Reads that look at everything and that nobody waits for any more do not keep a
// node from answering others.
func TestAbandonedReads(t *testing.T) {
	c := harness.Start(t, harness.Options{Nodes: 1})
	ctx := bounded(t)
	cl := c.Client()
	putMany(t, ctx, cl, 20_000, bytes.Repeat([]byte("v"), 1000))
	nc := cl.Conn()
	newest := []byte(`{"key":"/many/","prefix":true,"sort_by":"mod","order":"desc","limit":100}`)
	for i := range 500 {
		m := &nats.Msg{Subject: api.SubjectRange, Reply: nats.NewInbox(), Data: newest}
		if i%2 == 0 {
			m.Header = nats.Header{api.HeaderTimeout: {"500ms"}}
		}
		must.OK(t, nc.PublishMsg(m))
	}
	m, err := nc.Request("kv.get.many.000007", nil, 5*time.Second)
	if err != nil || len(m.Data) != 1000 {
		t.Fatalf("a plain get: %v", err)
	}
	res, err := cl.Range(ctx, client.Prefix("/many/"), client.Limit(100), client.SortBy(kvpb.RangeRequest_MOD, kvpb.RangeRequest_DESCEND))
	if err != nil || len(res.KVs) != 100 || !res.More {
		t.Fatalf("the newest keys: %v", err)
	}
}

// A request that says how long its client waits is not carried out after that, in
// whatever it came; the header of a program that means something else by it counts
// for nothing.
func TestRequestTimeout(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1})
	cl := c.Client()
	must.OK(t, must.Err(cl.Put(bounded(t), "/a", []byte("1"))))
	part := &kvpb.BatchPart{Subject: "kv.get.a"}
	for wait, want := range map[string]api.Kind{"1ns": api.KindTimeout, "30s": "", "5000": ""} {
		m, err := cl.Conn().RequestMsg(&nats.Msg{Subject: "kv.get.a", Header: nats.Header{"Request-Timeout": {wait}, "Kv-Consistency": {"serializable"}}}, time.Minute)
		must.OK(t, err)
		if got := api.ParseError(m.Header, m.Data); got == nil && want != "" || got != nil && got.Kind != want {
			t.Errorf("%s: %v, want %q", wait, got, want)
		}
		part.Headers = []string{"Request-Timeout", wait, "Kv-Consistency", "serializable"}
		a := askBatch(t, cl.Conn(), api.SubjectBatch, part)[0]
		if got := api.ParseError(a.Header(), a.Body); got == nil && want != "" || got != nil && got.Kind != want {
			t.Errorf("%s, in a batch: %v, want %q", wait, got, want)
		}
	}
	// What the batch says holds for each of its requests that says nothing.
	part.Headers = []string{"Kv-Consistency", "serializable"}
	body, err := proto.Marshal(&kvpb.Batch{Parts: []*kvpb.BatchPart{part}})
	must.OK(t, err)
	h := nats.Header{"Request-Timeout": {"1ns"}, api.HeaderContentType: {api.ContentProtobuf}}
	m, err := cl.Conn().RequestMsg(&nats.Msg{Subject: api.SubjectBatch, Header: h, Data: body}, time.Minute)
	must.OK(t, err)
	var answers kvpb.Batch
	if err := proto.Unmarshal(m.Data, &answers); err != nil || len(answers.Parts) != 1 {
		t.Fatalf("%v %v", m.Header, err)
	}
	if e := api.ParseError(answers.Parts[0].Header(), answers.Parts[0].Body); e == nil || e.Kind != api.KindTimeout {
		t.Errorf("a batch that waits for nothing: %v", e)
	}
}

// No value keeps a list or a watcher from going on in JSON: every page has
// something, and what follows it can be had.
func TestPagesOfAnyValues(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1})
	ctx := bounded(t)
	cl := c.Client()
	values := [][]byte{
		make([]byte, api.MaxRequestBytes-100), // zero bytes
		bytes.Repeat([]byte("\n"), api.MaxRequestBytes-100),
		bytes.Repeat([]byte("\xff"), api.MaxRequestBytes-100),
	}
	for range 10 { // a page in bytes, and more than a message as JSON
		values = append(values, bytes.Repeat([]byte(`"`), 418_000))
	}
	for i, v := range values {
		must.OK(t, must.Err(cl.Put(ctx, fmt.Sprintf("/any/%02d", i), v)))
	}
	ask := func(subject, body string, into proto.Message) string {
		t.Helper()
		m := answered(t, cl.Conn(), &nats.Msg{Subject: subject, Data: []byte(body)})
		if e := api.ParseError(m.Header, m.Data); e != nil {
			t.Fatalf("%s %s: %v", subject, body, e)
		}
		must.OK(t, kvjson.Unmarshal(m.Data, into))
		var list struct{ Continue string }
		must.OK(t, json.Unmarshal(m.Data, &list))
		return list.Continue
	}
	var listed, ranged, reported [][]byte
	for token, more := "", true; more; more = token != "" {
		var page kvpb.RangeResponse
		body := "{}"
		if token != "" {
			body = fmt.Sprintf(`{"continue":%q}`, token)
		}
		token = ask("kv.list.any", body, &page)
		for _, kv := range page.Kvs {
			listed = append(listed, kv.Value)
		}
	}
	for next, more := "/any/", true; more; {
		var page kvpb.RangeResponse
		ask("kv.range", `{"key":"`+next+`","range_end":"/any0"}`, &page)
		for _, kv := range page.Kvs {
			ranged, next = append(ranged, kv.Value), string(kv.Key)+`\u0000`
		}
		more = page.More
	}
	for since, more := "0.0", true; more; {
		var page kvpb.HistoryResponse
		ask("kv.history.any", fmt.Sprintf(`{"since":%q,"prev":true}`, since), &page)
		for _, e := range page.Events {
			reported = append(reported, e.Kv.Value)
		}
		since, more = api.Position{Revision: page.Through.Revision, Sub: page.Through.Sub}.String(), page.More
	}
	for name, got := range map[string][][]byte{"kv.list": listed, "kv.range": ranged, "kv.history": reported} {
		if !slices.EqualFunc(got, values, bytes.Equal) {
			t.Errorf("%s gave %d values, not the %d that there are", name, len(got), len(values))
		}
	}
	// A write whose results no message carries has taken effect, and says so.
	var res kvpb.TxnResponse
	ask("kv.txn", `{"then":[{"get":{"key":"/any/03","range_end":"/any0"}},{"put":{"key":"/done"}}]}`, &res)
	if _, err := cl.Get(ctx, "/done"); err != nil || !res.Succeeded || !res.ResultsOmitted {
		t.Errorf("succeeded %v, results omitted %v, %v", res.Succeeded, res.ResultsOmitted, err)
	}
}
