// Package budget shares a gateway's memory among the responses that it gathers from several pages.
package budget

import (
	"context"
	"crypto/rand"
	"math"
	"net/http"
	"os"
	"runtime"
	runtimemetrics "runtime/metrics"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/system/resources"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
)

const (
	// keyOverheadBytes is a decoded mvccpb.KeyValue and the pointers to it.
	keyOverheadBytes = 144
	// These are the numbers of copies of a response that are in memory at once. For gRPC, the copies are the pages that were read
	// and the marshaled response. The JSON API makes more copies, because it also receives, decodes and encodes the gRPC
	// response.
	grpcCopies, jsonCopies = 2, 6
	// metadataJSON is the gRPC metadata key that identifies the HTTP request of the JSON API that a call serves.
	metadataJSON = "kvorum-json-request"
	// A sender whose unread responses exceed 1/unreadShare of the budget must wait before it gets another response.
	unreadShare = 8
)

// errNoRoom means that other calls hold the budget.
var errNoRoom = rpctypes.ErrGRPCRequestTooManyRequests

// Budget bounds the memory of all responses that are gathered from several pages. Their sizes are not known in advance, so calls
// claim memory page by page. To rule out deadlock, only one call at a time may wait for more memory while it holds pages: the
// call that holds the semaphore turn.
type Budget struct {
	memory   int64 // the hard limit of the process, which may also run a node
	limit    int64
	patience time.Duration // how long a call waits for clients to read earlier responses
	used     atomic.Int64
	unread   fair.Usage // the part of used that belongs to responses which clients have not read yet
	turn     *fair.Semaphore
	requests sync.Map // contexts of HTTP requests, by metadataJSON
	garbage  Garbage
}

// New returns the budget for a process with the given memory, in bytes. A call waits at most patience for free memory.
func New(memory int64, patience time.Duration) *Budget {
	return &Budget{memory: memory, limit: memory / 4 * 3, patience: patience, turn: fair.NewSemaphore(1)}
}

// MemoryBytes is the hard memory limit, if that is known.
func MemoryBytes() int64 {
	root, least := os.DirFS("/"), uint64(math.MaxInt64)
	for _, n := range []uint64{resources.ContainerMemoryBytes(root), resources.MachineMemoryBytes(root)} {
		if n > 0 {
			least = min(least, n)
		}
	}
	return int64(least)
}

// Serve runs a handler with a Claim as its context. If the handler charges memory to the claim, the response is marshaled here
// and stays charged until gRPC has sent it. gRPC does not always report the end of a response on a canceled stream or closed
// connection; such a response stays charged until it is garbage collected.
func (b *Budget) Serve(ctx context.Context, req any, handler grpc.UnaryHandler) (any, error) {
	c := &Claim{Context: ctx, budget: b}
	defer c.end()
	resp, err := handler(c, req)
	if err != nil || c.held == 0 {
		return resp, err
	}
	if c.held > b.limit/8 {
		runtime.GC() // one large allocation on top of garbage would outrun the collector
	}
	encoded, size, shares, err := convert.Track(resp.(proto.Message))
	if err != nil {
		return nil, err
	}
	if shares { // the pages stay in memory
		size += int(c.held / grpcCopies)
	}
	_ = grpc.SetSendCompressor(ctx, encoding.Identity) // a compressed copy would outlive the charge
	encoded.Sent = sync.OnceFunc(c.detach(int64(size)))
	runtime.AddCleanup(&encoded.Data[:1][0], func(release func()) { release() }, encoded.Sent)
	if request := b.jsonRequest(ctx); request != nil {
		context.AfterFunc(request, c.detach(c.held))
	}
	return encoded, nil
}

// TrackJSON lets calls find their HTTP request, which holds copies of the response until it ends.
func (b *Budget) TrackJSON(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id := rand.Text()
		b.requests.Store(id, r.Context())
		defer b.requests.Delete(id)
		r.Header.Set("Grpc-Metadata-"+metadataJSON, id)
		h.ServeHTTP(w, r)
	})
}

// jsonRequest returns the context of the HTTP request that a call serves, or nil.
func (b *Budget) jsonRequest(ctx context.Context) context.Context {
	for _, id := range metadata.ValueFromIncomingContext(ctx, metadataJSON) {
		if request, ok := b.requests.Load(id); ok {
			return request.(context.Context)
		}
	}
	return nil
}

// Claim is the context of a call. It records how much of the Budget the call holds.
type Claim struct {
	context.Context
	budget  *Budget // nil for no limit
	held    int64
	exempt  int64 // bytes of single-page ranges that were not charged
	hasTurn bool
}

type claimKey struct{}

// Value implements context.Context.
func (c *Claim) Value(key any) any {
	if key == (claimKey{}) {
		return c
	}
	return c.Context.Value(key)
}

func claimOf(ctx context.Context) *Claim {
	if c, ok := ctx.Value(claimKey{}).(*Claim); ok {
		return c
	}
	return &Claim{Context: ctx}
}

// Gather calls read, which charges the pages that it reads to the call's Claim. If the budget is exhausted, Gather drops the
// pages, waits until the call holds the semaphore Budget.turn, and calls read again. There is no limit for a context that does
// not come from Serve.
func Gather[T any](ctx context.Context, read func(*Claim) (*T, error)) (*T, error) {
	c := claimOf(ctx)
	for before := c.held; ; {
		resp, err := read(c)
		if err == nil {
			return resp, nil
		}
		c.shrink(before)
		if err != errNoRoom || !c.awaitTurn() {
			return nil, err
		}
	}
}

// Take charges a page to the claim. The caller must return any error to Gather. whole says that the page holds a complete range.
// A call's complete ranges are not charged until they add up to api.MaxAnswerBytes.
func (c *Claim) Take(bytes, keys int, whole bool) error {
	b, copies := c.budget, grpcCopies
	if b == nil || (whole && c.exempt < api.MaxAnswerBytes) {
		c.exempt += int64(bytes + keys*keyOverheadBytes)
		return nil
	}
	if c.held == 0 && !c.hasTurn && !c.withinShare() {
		return errNoRoom
	}
	if b.jsonRequest(c) != nil {
		copies = jsonCopies
	}
	n := int64(copies*bytes + copies/2*keys*keyOverheadBytes)
	c.held += n
	b.used.Add(n)
	if c.fits() {
		return nil
	}
	if c.held > b.limit {
		return api.Errorf(api.KindTooLarge, "the response needs more than %d bytes of memory: set a limit, use RangeStream, or give the server more memory", b.limit)
	}
	// The budget stays overdrawn while this call waits, which makes other calls drop their pages.
	before := b.used.Load()
	allReleased := func() bool { return before > c.held && b.used.Load() == c.held }
	if !c.acquireTurn(false) || !b.garbage.Await(c, b.patience, c.fits, allReleased) {
		return errNoRoom
	}
	return nil
}

// fits reports whether the budget covers all claims, and the process has room to marshal this claim's response.
func (c *Claim) fits() bool {
	live := []runtimemetrics.Sample{{Name: "/gc/heap/live:bytes"}}
	runtimemetrics.Read(live)
	return c.budget.used.Load() <= c.budget.limit && int64(live[0].Value.Uint64())+c.held/grpcCopies <= c.budget.memory
}

// withinShare reports whether the call's sender has read enough of its earlier responses to get another response.
func (c *Claim) withinShare() bool {
	return c.budget.unread.Of(fair.SenderOf(c)) <= c.budget.limit/unreadShare
}

// awaitTurn waits for the semaphore Budget.turn after a call has found the budget exhausted, and reports whether the call should
// try again. It does not hold the semaphore while it waits for the call's sender to read earlier responses.
func (c *Claim) awaitTurn() bool {
	if c.hasTurn || c.held > 0 {
		return false
	}
	for c.budget.garbage.Await(c, c.budget.patience, c.withinShare, nil) && c.acquireTurn(true) {
		if c.withinShare() {
			return true
		}
		c.hasTurn = false
		c.budget.turn.Release()
	}
	return false
}

// acquireTurn acquires the semaphore Budget.turn, and reports whether the call holds it. If queue is set, it waits for as long as
// the call lasts. Otherwise it succeeds only if the semaphore is free.
func (c *Claim) acquireTurn(queue bool) bool {
	ctx, cancel := context.WithCancel(c)
	defer cancel()
	if !queue {
		cancel()
	}
	c.hasTurn = c.hasTurn || c.budget.turn.Acquire(ctx, fair.SenderOf(c))
	return c.hasTurn
}

// detach keeps n bytes charged after the end of the call, until release.
func (c *Claim) detach(n int64) (release func()) {
	b, sender := c.budget, fair.SenderOf(c)
	c.held -= n
	b.unread.Add(sender, n)
	return func() {
		b.unread.Add(sender, -n)
		b.used.Add(-n)
	}
}

// shrink releases all but n bytes.
func (c *Claim) shrink(n int64) {
	if c.held != n {
		c.budget.used.Add(n - c.held)
		c.held = n
	}
}

func (c *Claim) end() {
	c.shrink(0)
	if c.hasTurn {
		c.budget.turn.Release()
	}
}
