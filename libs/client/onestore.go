package client

import (
	"context"
	"sync/atomic"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
)

// OneStore returns a context that ties reads and watches to one store: the store that sends the first reply. This matters because
// a connection stays usable when the store is set up anew or restored from a backup, but the revisions of the old store mean
// nothing in the new one. Once another store answers, reads and watches with this context fail with ErrCompacted; start again
// with a new context. Writes are not refused.
//
// Use OneStore where one call continues from the revision of another, as in a Range followed by a Watch. List, ListAt, Snapshot,
// History, Watch and View use it by themselves. It has no effect with servers of releases that do not send api.HeaderClusterUID.
func OneStore(ctx context.Context) context.Context {
	if pinOf(ctx) != nil {
		return ctx
	}
	return new(pin).in(ctx)
}

// pin holds the UID of the store to which a group of calls is tied. The first reply with a UID sets it.
type pin struct {
	uid      atomic.Pointer[string]
	replaced func() // if not nil, it is called when another store answers a request, also a write
}

type pinKey struct{}

func (p *pin) in(ctx context.Context) context.Context { return context.WithValue(ctx, pinKey{}, p) }

func pinOf(ctx context.Context) *pin {
	p, _ := ctx.Value(pinKey{}).(*pin)
	return p
}

// known returns the UID of the store to which the calls are tied, or "" if there is none yet.
func (p *pin) known() string {
	if uid := p.uid.Load(); uid != nil {
		return *uid
	}
	return ""
}

// learn records the store's UID from a reply, unless a UID is already recorded.
func (p *pin) learn(uid string) {
	if p.uid.Load() == nil && uid != "" && uid != api.NoClusterUID {
		p.uid.CompareAndSwap(nil, new(uid))
	}
}

// errNoUID is temporary: a server that lags catches up, and a new store soon gets a UID.
var errNoUID = api.Errorf(api.KindUnavailable, "the server does not know the cluster's UID yet: try again")

// check returns an error unless uid, the cluster UID in a message, is that of the store to which the calls are tied (see
// OneStore). If they are not tied to a store yet, it ties them to this one. p may be nil.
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

// checkReply is check for the reply to a request.
func (p *pin) checkReply(uid string) *api.Error {
	e := p.check(uid)
	if e != nil && e != errNoUID && p.replaced != nil {
		p.replaced()
	}
	return e
}

// quiet returns a pin for the same store that does not call replaced. It is for watches, whose requests a fan-out of an earlier
// store may answer.
func (p *pin) quiet() *pin {
	q := new(pin)
	q.learn(p.known())
	return q
}

func uidOf(h nats.Header) string { return h.Get(api.HeaderClusterUID) }

// accepts reports whether a message with this cluster UID belongs to the watch's store. It ends the watch if the message comes
// from another store. The caller may hold the listener's lock.
func (w *Watcher) accepts(uid string) bool {
	e := w.pin.check(uid)
	if e != nil && e != errNoUID {
		w.cancel(e)
	}
	return e == nil
}
