package etcd

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/nats-io/nats.go"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/etcd/internal/budget"
	"github.com/kvorum/kvorum/services/etcd/internal/kv"
	"github.com/kvorum/kvorum/services/etcd/internal/testkit"
	"github.com/kvorum/kvorum/services/etcd/internal/upstream"
)

const pageKeys = 12 // of pagingStore

// pagingStore has keys "10" to "59", the greater the older, in small pages.
type pagingStore struct {
	t    testing.TB
	lose int  // the page of that number, from 1, finds its revision compacted
	late bool // never comes to a revision to wait for

	mu    sync.Mutex
	pages []*kvpb.RangeRequest // asked for
}

// asked gives the pages that were asked for since it was called.
func (s *pagingStore) asked() []*kvpb.RangeRequest {
	s.mu.Lock()
	defer s.mu.Unlock()
	pages := s.pages
	s.pages = nil
	return pages
}

func (s *pagingStore) answer(m *nats.Msg) *nats.Msg {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := new(kvpb.RangeRequest)
	if err := proto.Unmarshal(m.Data, r); err != nil {
		s.t.Error(err)
	}
	if s.pages = append(s.pages, r); len(s.pages) == s.lose {
		return testkit.Refusal(api.KindCompacted)
	}
	if s.late && r.MinRevision > 0 {
		m.Reply = "" // nobody is answered
	}
	var kvs []*kvpb.KeyValue
	for n := 10; n < 60; n++ {
		kv := &kvpb.KeyValue{Key: fmt.Append(nil, n), ModRevision: int64(70 - n)}
		if bytes.Compare(kv.Key, r.Key) >= 0 && bytes.Compare(kv.Key, r.RangeEnd) < 0 {
			kvs = append(kvs, kv)
		}
	}
	resp := &kvpb.RangeResponse{Revision: 12, Count: int64(len(kvs))}
	if r.SortTarget == kvpb.RangeRequest_MOD != (r.SortOrder == kvpb.RangeRequest_DESCEND) {
		slices.Reverse(kvs)
	}
	n := pageKeys
	if r.Limit > 0 {
		n = min(n, int(r.Limit))
	}
	resp.More = len(kvs) > n
	resp.Kvs = kvs[:min(n, len(kvs))]
	return testkit.Answer(s.t, resp)
}

func (s *pagingStore) start() *upstream.Store {
	return fakeStore(s.t, testkit.Answers{api.SubjectRange: s.answer})
}

func keysOf(r *pb.RangeResponse) string {
	keys := make([]string, len(r.Kvs))
	for i, kv := range r.Kvs {
		keys[i] = string(kv.Key)
	}
	return strings.Join(keys, " ")
}

func numbers(from, to int) string {
	var list []string
	for n := from; n != to; {
		list = append(list, fmt.Sprint(n))
		if n < to {
			n++
		} else {
			n--
		}
	}
	return strings.Join(list, " ")
}

func TestPagesAreChargedToTheBudget(t *testing.T) {
	server, a := &kv.Server{Store: (&pagingStore{t: t}).start()}, newAdmission(1<<30)
	a.responses = budget.New(1, 0)
	read := func(limit int64) error {
		call, r := newCall(t.Context()), &pb.RangeRequest{Key: []byte("1"), RangeEnd: []byte("6"), Limit: limit}
		_, err := a.serve(call, call, r, func(ctx context.Context, _ any) (any, error) { return server.Range(ctx, r) })
		return err
	}
	if err := read(pageKeys); err != nil {
		t.Errorf("single page: %v", err)
	}
	if got := text(read(0)); !strings.HasPrefix(got, "InvalidArgument") || !strings.Contains(got, "RangeStream") {
		t.Errorf("several pages: %s", got)
	}
}

// However the store cuts its answers, a range comes whole.
func TestPages(t *testing.T) {
	fake := &pagingStore{t: t}
	server := &kv.Server{Store: fake.start()}
	for name, c := range map[string]struct {
		r     *pb.RangeRequest
		keys  string
		more  bool
		pages int
	}{
		"all":                    {&pb.RangeRequest{}, numbers(10, 60), false, 5},
		"within a page":          {&pb.RangeRequest{Limit: 5}, numbers(10, 15), true, 1},
		"limit over pages":       {&pb.RangeRequest{Limit: 30}, numbers(10, 40), true, 3},
		"limit where a page is":  {&pb.RangeRequest{Limit: 24}, numbers(10, 34), true, 2},
		"limit that all reach":   {&pb.RangeRequest{Limit: 50}, numbers(10, 60), false, 5},
		"descending":             {&pb.RangeRequest{SortOrder: pb.RangeRequest_DESCEND}, numbers(59, 9), false, 5},
		"descending to a limit":  {&pb.RangeRequest{SortOrder: pb.RangeRequest_DESCEND, Limit: 20}, numbers(59, 39), true, 2},
		"sorted here":            {&pb.RangeRequest{SortTarget: pb.RangeRequest_MOD, SortOrder: pb.RangeRequest_ASCEND}, numbers(59, 9), false, 5},
		"sorted by the store":    {&pb.RangeRequest{SortTarget: pb.RangeRequest_MOD, SortOrder: pb.RangeRequest_ASCEND, Limit: 3}, numbers(59, 56), true, 1},
		"sorted, more than fits": {&pb.RangeRequest{SortTarget: pb.RangeRequest_MOD, SortOrder: pb.RangeRequest_ASCEND, Limit: 15}, numbers(59, 44), true, 6},
		"cut, then sorted":       {&pb.RangeRequest{SortTarget: pb.RangeRequest_MOD, Limit: 15}, numbers(25, 10), true, 2},
	} {
		c.r.Key, c.r.RangeEnd = []byte("1"), []byte("6")
		resp, err := server.Range(t.Context(), c.r)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if keysOf(resp) != c.keys || resp.More != c.more || resp.Count != 50 || resp.Header.Revision != 12 {
			t.Errorf("%s: %s, more %v, count %d, %v", name, keysOf(resp), resp.More, resp.Count, resp.Header)
		}
		asked := fake.asked()
		if len(asked) != c.pages {
			t.Errorf("%s: %d pages, want %d", name, len(asked), c.pages)
		}
		if last := asked[len(asked)-1]; c.pages > 1 && (last.Revision != 12 || !last.Serializable || last.MinRevision != 12) {
			t.Errorf("%s: the last page is of another revision, or needs a quorum: %v", name, last)
		}
	}
}

// A compaction that overtakes the pages is the client's affair only if it named
// the revision.
func TestCompactionOvertakesPages(t *testing.T) {
	for _, c := range []struct {
		revision int64
		want     string
	}{{0, "OK "}, {12, compactedText}} {
		fake := &pagingStore{t: t, lose: 3}
		server := &kv.Server{Store: fake.start()}
		resp, err := server.Range(t.Context(), &pb.RangeRequest{Key: []byte("1"), RangeEnd: []byte("6"), Revision: c.revision})
		if text(err) != c.want || err == nil && keysOf(resp) != numbers(10, 60) {
			t.Errorf("revision %d: %v %v", c.revision, resp, err)
		}
	}
}

// chunks is a stream that keeps what is sent.
type chunks struct {
	grpc.ServerStreamingServer[pb.RangeStreamResponse]
	ctx  context.Context
	sent []*pb.RangeResponse
}

func (c *chunks) Context() context.Context { return c.ctx }

func (c *chunks) Send(r *pb.RangeStreamResponse) error {
	c.sent = append(c.sent, r.RangeResponse)
	return nil
}

func TestRangeStream(t *testing.T) {
	fake := &pagingStore{t: t}
	server := &kv.Server{Store: fake.start()}
	for _, c := range []struct {
		limit int64
		sizes string
	}{{0, "[10 12 12 12 4]"}, {4, "[4]"}, {10, "[10]"}, {25, "[10 12 3]"}} {
		r := &pb.RangeRequest{Key: []byte("1"), RangeEnd: []byte("6"), Limit: c.limit}
		stream := &chunks{ctx: t.Context()}
		if err := server.RangeStream(r, stream); err != nil {
			t.Fatal(err)
		}
		whole, sizes := &pb.RangeResponse{}, []int{}
		for i, chunk := range stream.sent {
			sizes = append(sizes, len(chunk.Kvs))
			if last := i == len(stream.sent)-1; last != (chunk.Header != nil) || last != (chunk.Count != 0) {
				t.Errorf("limit %d: chunk %d is %v", c.limit, i, chunk)
			}
			proto.Merge(whole, chunk)
		}
		want, err := server.Range(t.Context(), r)
		if err != nil || !proto.Equal(whole, want) {
			t.Errorf("limit %d: %v, want %v, %v", c.limit, whole, want, err)
		}
		if fmt.Sprint(sizes) != c.sizes {
			t.Errorf("limit %d: chunks of %v keys, want %s", c.limit, sizes, c.sizes)
		}
	}
}
