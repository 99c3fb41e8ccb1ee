package client

import (
	"context"
	"sync/atomic"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
)

// OneStore returns a context that ties reads and watches to one store: the store that sends the first reply. A connection can
// outlive a store that is set up again or restored, and the revisions of one store mean nothing in another. Once another store
// answers, reads and watches with this context fail with ErrCompacted; start again with a new context. Writes are not refused.
//
// Use it where one call continues from the revision of another, as in a Range and then a Watch.
// List, ListAt, Snapshot, History, Watch and View do so by themselves. It has no effect with servers
// of releases that do not send api.HeaderClusterUID.
func OneStore(ctx context.Context) context.Context {
	if pinOf(ctx) != nil {
		return ctx
	}
	return new(pin).in(ctx)
}

// pin holds the UID of the store to which a group of calls is tied. The first reply with a UID sets it.
type pin struct{ uid atomic.Pointer[string] }

type pinKey struct{}

func (p *pin) in(ctx context.Context) context.Context { return context.WithValue(ctx, pinKey{}, p) }

func pinOf(ctx context.Context) *pin {
	p, _ := ctx.Value(pinKey{}).(*pin)
	return p
}

// known returns the pinned UID, or "" if there is none yet.
func (p *pin) known() string {
	if uid := p.uid.Load(); uid != nil {
		return *uid
	}
	return ""
}

// learn keeps the first UID that a reply tells.
func (p *pin) learn(uid string) {
	if p.uid.Load() == nil && uid != "" && uid != api.NoClusterUID {
		p.uid.CompareAndSwap(nil, new(uid))
	}
}

// errNoUID is temporary: a server that lags catches up, and a new store soon gets a UID.
var errNoUID = api.Errorf(api.KindUnavailable, "the server does not know the cluster's UID yet: try again")

// check returns an error unless a message with this UID belongs to the pinned store. If no store is pinned yet, it pins this one.
// p may be nil.
func (p *pin) check(uid string) *api.Error {
	if p == nil || uid == "" {
		return nil
	}
	if uid == api.NoClusterUID && p.uid.Load() == nil {
		return nil
	}
	p.learn(uid)
	switch pinned := p.known(); uid {
	case pinned:
		return nil
	case api.NoClusterUID:
		return errNoUID
	default:
		return api.Errorf(api.KindCompacted, "the store was set up anew or restored (its UID is %s, not %s): read the keys again", uid, pinned)
	}
}

func uidOf(h nats.Header) string { return h.Get(api.HeaderClusterUID) }

// accepts reports whether a message with this UID belongs to the watch's store, and ends the
// watch if it comes from another. The caller may hold the listener's lock.
func (w *Watcher) accepts(uid string) bool {
	e := w.pin.check(uid)
	if e != nil && e != errNoUID {
		w.cancel(e)
	}
	return e == nil
}
