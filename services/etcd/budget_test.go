package etcd

import (
	"context"
	"runtime"
	"strings"
	"sync"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/must"
	"github.com/kvorum/kvorum/internal/wait/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
)

// oneRangeBytes fits all keys of a pagingStore, but not an unread response besides.
const oneRangeBytes = 50 * (keyOverheadBytes + 20)

// budgeted returns a budget, and a call that reads a range of a pagingStore for each limit.
func budgeted(t *testing.T, bytes int64) (*budget, func(context.Context, ...int64) (any, error)) {
	kv, a := &kvServer{store: (&pagingStore{t: t}).start()}, newAdmission()
	a.responses.limit, a.responses.patience = bytes, patience
	return a.responses, func(ctx context.Context, limits ...int64) (any, error) {
		call := newCall(ctx)
		return a.serve(call, call, &pb.TxnRequest{}, func(ctx context.Context, _ any) (resp any, err error) {
			for _, limit := range limits {
				if resp, err = kv.Range(ctx, &pb.RangeRequest{Key: []byte("1"), RangeEnd: []byte("6"), Limit: limit}); err != nil {
					break
				}
			}
			return resp, err
		})
	}
}

func TestResponseAboveBudget(t *testing.T) {
	for name, c := range map[string]struct {
		bytes  int64
		limits []int64
		md     metadata.MD
	}{
		"one range":  {oneRangeBytes / 2, []int64{0}, nil},
		"two ranges": {oneRangeBytes, []int64{0, 0}, nil},
		"JSON":       {oneRangeBytes, []int64{0}, metadata.Pairs(metadataJSON, "id")},
	} {
		b, read := budgeted(t, c.bytes)
		b.requests.Store("id", t.Context())
		_, err := read(metadata.NewIncomingContext(t.Context(), c.md), c.limits...)
		if got := text(err); !strings.HasPrefix(got, "InvalidArgument") || !strings.Contains(got, "RangeStream") || b.used.Load() != 0 {
			t.Errorf("%s: %s, with %d bytes still charged", name, got, b.used.Load())
		}
	}
}

func TestSinglePagesAddUp(t *testing.T) {
	c := &claim{Context: t.Context(), budget: newBudget(1)}
	must.OK(t, c.take(api.MaxAnswerBytes, 1, true))
	if err := c.take(api.MaxAnswerBytes, 1, true); api.KindOf(err) != api.KindTooLarge {
		t.Errorf("second full page: %v", err)
	}
}

func TestUnreadResponseHoldsBudget(t *testing.T) {
	ctx := waittest.Context(t)
	b, read := budgeted(t, oneRangeBytes)
	unread, err := read(ctx, 0)
	must.OK(t, err)
	b.patience = 0
	if _, err := read(ctx, 0); err != errNoRoom {
		t.Errorf("beside an unread response: %v", err)
	}
	b.limit = 0
	if _, err := read(ctx, pageKeys); err != nil {
		t.Errorf("single page: %v", err)
	}
	runtime.KeepAlive(unread)
	b.limit, b.patience = oneRangeBytes, patience
	if _, err := read(ctx, 0); err != nil {
		t.Errorf("after the response was dropped: %v", err)
	}
}

func TestStalledSenderLeavesRoomForOthers(t *testing.T) {
	ctx := waittest.Context(t)
	b, read := budgeted(t, 2*oneRangeBytes)
	b.patience = 0
	stalled := metadata.NewIncomingContext(ctx, metadata.Pairs(metadataSender, "stalled"))
	var unread []any
	for resp, err := read(stalled, 0); err != errNoRoom; resp, err = read(stalled, 0) {
		must.OK(t, err)
		unread = append(unread, resp)
	}
	if _, err := read(ctx, 0); err != nil {
		t.Errorf("beside %d unread responses: %v", len(unread), err)
	}
	runtime.KeepAlive(unread)
}

func TestResponseNeedsRoomBesideTheHeap(t *testing.T) {
	b, read := budgeted(t, oneRangeBytes)
	runtime.GC()
	b.memory, b.patience = 2*oneRangeBytes, 0
	if _, err := read(waittest.Context(t), 0); err != errNoRoom || b.used.Load() != 0 {
		t.Errorf("%v, with %d bytes still charged", err, b.used.Load())
	}
}

func TestJSONRequestHoldsBudget(t *testing.T) {
	ctx := waittest.Context(t)
	b, read := budgeted(t, 3*oneRangeBytes)
	request, end := context.WithCancel(ctx)
	b.requests.Store("id", request)
	_, err := read(metadata.NewIncomingContext(ctx, metadata.Pairs(metadataJSON, "id")), 0)
	must.OK(t, err)
	if used := b.used.Load(); used < 2*oneRangeBytes {
		t.Errorf("only %d bytes are charged during the request", used)
	}
	end()
	if _, err := read(ctx, 0); err != nil {
		t.Errorf("after the request: %v", err)
	}
}

func TestLargeRangesTakeTurns(t *testing.T) {
	ctx := waittest.Context(t)
	_, read := budgeted(t, oneRangeBytes)
	var calls sync.WaitGroup
	for range 8 {
		calls.Go(func() {
			resp, err := read(ctx, 0)
			got := new(pb.RangeResponse)
			if parts, ok := resp.(*convert.Encoded); ok {
				err = proto.Unmarshal((*parts)[0], got)
			}
			if err != nil || keysOf(got) != numbers(10, 60) {
				t.Errorf("keys %q, %v", keysOf(got), err)
			}
		})
	}
	calls.Wait()
}
