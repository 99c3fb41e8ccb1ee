package budget

import (
	"cmp"
	"context"
	"math"
	"runtime"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
)

const (
	rangeKeys, pageKeys, valueBytes = 50, 10, 16
	keyBytes                        = 10 + valueBytes
	// oneRangeBytes fits a whole range, but not an unread response besides.
	oneRangeBytes = rangeKeys * (keyOverheadBytes + 2*keyBytes + 4)
	patience      = time.Minute
)

// readRange gathers so many keys, or rangeKeys for 0.
func readRange(ctx context.Context, limit int64) (*pb.RangeResponse, error) {
	return Gather(ctx, func(c *Claim) (*pb.RangeResponse, error) {
		resp := new(pb.RangeResponse)
		for range cmp.Or(limit, rangeKeys) / pageKeys {
			if err := c.Take(pageKeys*keyBytes, pageKeys, limit == pageKeys); err != nil {
				return nil, err
			}
			resp.Kvs = append(resp.Kvs, slices.Repeat([]*mvccpb.KeyValue{{Key: []byte("four"), Value: make([]byte, valueBytes)}}, pageKeys)...)
			runtime.Gosched()
		}
		return resp, nil
	})
}

// budgeted returns a budget, and a call that reads a range for each limit.
func budgeted(bytes int64) (*Budget, func(context.Context, ...int64) (any, error)) {
	b := New(math.MaxInt64, patience)
	b.limit = bytes
	return b, func(ctx context.Context, limits ...int64) (any, error) {
		return b.Serve(ctx, nil, func(ctx context.Context, _ any) (resp any, err error) {
			for _, limit := range limits {
				if resp, err = readRange(ctx, limit); err != nil {
					break
				}
			}
			return resp, err
		})
	}
}

// send does with a response what gRPC does, and returns its bytes.
func send(resp any) []byte {
	buffers := must.OrPanic(convert.NewCodec().Marshal(resp))
	defer buffers.Free()
	return buffers.Materialize()
}

func TestSentResponseNeedsNoCollection(t *testing.T) {
	b, read := budgeted(oneRangeBytes)
	resp := must.In(t).Get(read(t.Context(), 0))
	if b.used.Load() == 0 {
		t.Error("an unsent response is not charged")
	}
	send(resp)
	if used := b.used.Load(); used != 0 {
		t.Errorf("%d bytes are charged for a response that has been sent", used)
	}
	runtime.KeepAlive(resp)
}

func TestWaitingForOwnClientLeavesTheTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, read := budgeted(2 * oneRangeBytes)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		stalled := fair.NewCall(ctx, "")
		b.unread.Add(stalled.Sender, oneRangeBytes)
		go read(stalled, 0)
		synctest.Wait()
		other := &Claim{Context: t.Context(), budget: b}
		if !other.acquireTurn(false) {
			t.Error("a call that waits for its own client has the turn")
		}
	})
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
		b, read := budgeted(c.bytes)
		b.requests.Store("id", t.Context())
		_, err := read(metadata.NewIncomingContext(t.Context(), c.md), c.limits...)
		if api.KindOf(err) != api.KindTooLarge || b.used.Load() != 0 {
			t.Errorf("%s: %v, with %d bytes still charged", name, err, b.used.Load())
		}
	}
}

func TestSinglePagesAddUp(t *testing.T) {
	c := &Claim{Context: t.Context(), budget: New(1, 0)}
	must.OK(t, c.Take(api.MaxAnswerBytes, 1, true))
	if err := c.Take(api.MaxAnswerBytes, 1, true); api.KindOf(err) != api.KindTooLarge {
		t.Errorf("second full page: %v", err)
	}
}

func TestUnreadResponseHoldsBudget(t *testing.T) {
	ctx := waittest.Context(t)
	b, read := budgeted(oneRangeBytes)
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
	b, read := budgeted(2 * oneRangeBytes)
	b.patience = 0
	stalled := fair.NewCall(ctx, "stalled")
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
	b, read := budgeted(oneRangeBytes)
	runtime.GC()
	b.memory, b.patience = 2*oneRangeBytes, 0
	if _, err := read(waittest.Context(t), 0); err != errNoRoom || b.used.Load() != 0 {
		t.Errorf("%v, with %d bytes still charged", err, b.used.Load())
	}
}

func TestJSONRequestHoldsBudget(t *testing.T) {
	ctx := waittest.Context(t)
	b, read := budgeted(3 * oneRangeBytes)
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
	_, read := budgeted(oneRangeBytes)
	var calls sync.WaitGroup
	for range 8 {
		calls.Go(func() {
			resp, err := read(ctx, 0)
			got := new(pb.RangeResponse)
			if err == nil {
				err = proto.Unmarshal(send(resp), got)
			}
			if err != nil || len(got.Kvs) != rangeKeys {
				t.Errorf("%d keys, %v", len(got.Kvs), err)
			}
		})
	}
	calls.Wait()
}
