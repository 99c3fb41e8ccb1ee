package feed

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/feed/feedstate"
	"github.com/kvorum/kvorum/internal/protocol/longpoll"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/retry"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// ErrDiscontinuous says that a node's page does not continue the one before.
var ErrDiscontinuous = feedstate.ErrDiscontinuous

// ErrReplaced says that the store was set up anew or restored. An error that wraps it is also
// an *api.Error of api.KindCompacted, with the new store's Revision.
var ErrReplaced = errors.New("the store was set up anew or restored")

// unidentifiedMax is how many pages in a row may lack the store's UID, as those of a node that
// lags or of a new store do for a moment. More come from a store that will never have one.
const unidentifiedMax = 4

var errNoUID = errors.New("the node does not know the cluster's UID")

// Why a question ends whose answer nobody waits for any more.
var (
	errAgain    = errors.New("superseded by a retry")
	errAnswered = errors.New("answered by another node")
)

// Follower follows committed revisions.
type Follower struct {
	// PrevKV has events come with the state before them, where that is not
	// compacted. Set it before Follow.
	PrevKV bool
	// ClusterUID is the store that the position belongs to. Set it before Follow, or the
	// first page that has one does.
	ClusterUID string

	nc    Conn
	at    Subjects
	state *feedstate.State
	log   *slog.Logger
	lost  bool // and logged

	unidentified int       // pages in a row without ClusterUID
	narrowUntil  time.Time // see askFirst
	skipUntil    time.Time // see skipsFirst
	behind       bool      // the last answer was a page that left events for the next one

	mu     sync.Mutex
	giveUp context.CancelCauseFunc // the question under way
}

// NewFollower follows what comes after a position, asking on Public or Internal.
// log, which may be nil, is told when the feed is lost and found.
func NewFollower(nc Conn, at Subjects, after api.Position, log *slog.Logger) *Follower {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	return &Follower{nc: nc, at: at, state: feedstate.New(after), log: log, giveUp: func(error) {}}
}

// Again has the first subject asked anew, because another node answers there now,
// or because the answer may be lost with a route: it would take seconds until that
// shows.
func (f *Follower) Again() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.giveUp(errAgain)
}

// Restart goes on from another position: what followed is compacted. Call it
// when Follow has returned.
func (f *Follower) Restart(after api.Position) {
	f.state.Restart(after)
	f.ClusterUID, f.unidentified = "", 0
}

// Follow gives every event to handle, page by page, until ctx ends, handle fails
// or the feed cannot be continued: with an *api.Error of api.KindCompacted if
// what follows is compacted, of api.KindPermissionDenied if the client's user may not read
// everything, of api.KindTooLarge if the next event does not fit through a leaf link,
// ErrReplaced or ErrDiscontinuous. It never returns nil.
//
// A page has through set even if it is empty: every event up to there was given.
// It tells the node that gave it, and the Raft term that the node was in.
// Empty pages come every few seconds. The next page is asked for when handle
// returns.
func (f *Follower) Follow(ctx context.Context, handle func(*kvpb.FeedResponse) error) error {
	for {
		page, err := f.next(ctx)
		if err != nil {
			return err
		}
		if err := handle(page); err != nil {
			return err
		}
	}
}

// next asks until a node answers with a page that continues what was given.
func (f *Follower) next(ctx context.Context) (*kvpb.FeedResponse, error) {
	for {
		q := f.state.Next(rand.Int64N)
		if q.Pause != 0 && !wait.Sleep(ctx, q.Pause) {
			return nil, ctx.Err()
		}
		asked := time.Now()
		page, err := f.ask(ctx, q)
		if err == nil {
			err = f.identify(page)
		}
		f.behind = err == nil && len(page.Events) > 0 && endsEarly(page)
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case errors.Is(err, errAgain):
			f.state.Again()
			continue
		case api.KindOf(err) == api.KindCompacted, api.KindOf(err) == api.KindPermissionDenied, api.KindOf(err) == api.KindTooLarge:
			return nil, err
		case err == nil:
			f.found()
			return page, f.state.Take(page, time.Since(asked))
		}
		f.state.Failed(errors.Is(err, context.DeadlineExceeded) || api.KindOf(err) == api.KindTimeout)
		if f.state.Lost() && !f.lost {
			f.lost = true
			f.log.Warn("the feed of committed revisions is lost; retrying", "error", err)
		}
	}
}

// endsEarly reports whether the node had revisions beyond the end of a page.
func endsEarly(page *kvpb.FeedResponse) bool {
	return End(page.Revision).After(Position(page.Through))
}

// identify returns an error unless a page is of the same store as the earlier ones.
func (f *Follower) identify(page *kvpb.FeedResponse) error {
	switch {
	case f.ClusterUID == "" || f.ClusterUID == page.ClusterUid:
		f.ClusterUID, f.unidentified = page.ClusterUid, 0
		return nil
	case page.ClusterUid == "" && f.unidentified < unidentifiedMax:
		f.unidentified++
		return errNoUID
	}
	e := api.Errorf(api.KindCompacted, "its UID is %q, not %q", page.ClusterUid, f.ClusterUID)
	e.Revision = page.Revision
	return fmt.Errorf("%w: %w", ErrReplaced, e)
}

func (f *Follower) found() {
	if f.lost {
		f.lost = false
		f.log.Info("the feed of committed revisions is back")
	}
}

func (f *Follower) ask(ctx context.Context, q feedstate.Question) (*kvpb.FeedResponse, error) {
	limited, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	f.mu.Lock()
	f.giveUp = giveUp
	f.mu.Unlock()
	limited, cancel := f.limit(limited, q)
	defer cancel()
	q.Request.PrevKv = f.PrevKV
	if f.PrevKV && f.behind {
		// With its previous value, an event is twice as large as its write. At one page per
		// round trip, a single writer of large values could stay ahead for ever.
		q.Request.MaxBytes *= 2
	}
	if !q.First || f.skipsFirst() {
		return askAt(limited, f.nc, f.at.Second, q.Request)
	}
	var other *kvpb.FeedResponse
	if f.at.Beside > 0 {
		defer time.AfterFunc(f.at.Beside, func() {
			if page, err := Ask(second(limited), f.nc, f.at.Second, q.Request); err == nil {
				other = page
				giveUp(errAnswered)
			}
		}).Stop()
	}
	page, err := f.askFirst(limited, q.Request)
	if err != nil && context.Cause(limited) == errAnswered {
		if longpoll.IsLargePage(other) {
			f.narrowUntil = time.Now().Add(narrowFor)
		}
		return other, nil
	}
	return page, err
}

// limit bounds a question. A client can tell a page that is still arriving from one that is lost, and
// adapts pages to its connection. On any other connection, only a timer can end the wait.
func (f *Follower) limit(ctx context.Context, q feedstate.Question) (context.Context, context.CancelFunc) {
	nc := f.nc
	if n, ok := nc.(withHeader); ok {
		nc = n.conn
	}
	if _, ok := nc.(*client.Client); !ok {
		return context.WithTimeout(ctx, q.Patience)
	}
	held := time.Duration(q.Request.WaitMillis) * time.Millisecond
	return retry.WithPoll(ctx, retry.Poll{Wait: held, Interval: q.Patience - held}), func() {}
}

// second returns the context for asking a second node the same.
func second(ctx context.Context) context.Context {
	poll, ok := retry.PollOf(ctx)
	if !ok {
		return ctx
	}
	poll.Second = true
	return retry.WithPoll(ctx, poll)
}

func askAt(ctx context.Context, nc Conn, subject string, r *kvpb.FeedRequest) (*kvpb.FeedResponse, error) {
	page, err := Ask(ctx, nc, subject, r)
	if err != nil && context.Cause(ctx) == errAgain {
		err = errAgain
	}
	return page, err
}
