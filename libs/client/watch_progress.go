package client

import (
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/client/watchstate"
)

// aliveFor is how long the watch fan-out counts as running after it has sent a progress message or a reply.
const aliveFor = time.Second

// progressWaiters lists the watches that need the next progress message: see watchstate.State.Steady.
type progressWaiters struct {
	mu      sync.Mutex // locked after Watcher.mu
	watches []*Watcher
}

func (u *progressWaiters) add(w *Watcher) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.watches) == cap(u.watches) { // without progress messages, nothing else removes ended watches
		u.watches = slices.DeleteFunc(u.watches, func(w *Watcher) bool { return w.ctx.Err() != nil })
		u.watches = slices.Grow(u.watches, len(u.watches))
	}
	u.watches = append(u.watches, w)
}

func (u *progressWaiters) take() (watches []*Watcher) {
	u.mu.Lock()
	defer u.mu.Unlock()
	watches, u.watches = u.watches, nil
	return watches
}

// receiveProgress passes a progress message (the watch fan-out's heartbeat) to the watches. As long as no message was lost and no
// subscription was refused, only the watches in progressWaiters get it, so the cost does not depend on the total number of
// watches. l.mu must be held.
func (l *listener) receiveProgress(m *nats.Msg) {
	l.heard.Add(1)
	l.markAlive()
	last := l.last
	p, err := watchstate.ParseProgress(m.Header)
	if err != nil {
		p = watchstate.Progress{}
	}
	uid := uidOf(m.Header)
	if uid != l.lastUID {
		last = watchstate.Progress{}
	}
	l.last, l.lastUID = p, uid
	follows := err == nil && p.Sequence == last.Sequence+1
	progress := func(s *watchstate.State) {
		s.Skipped(last)
		s.Progress(p)
	}
	waiting := l.progressWaiters.take()
	if follows && !l.crowded && !l.anyRefused {
		for _, w := range waiting {
			w.step(func(s *watchstate.State) {
				w.awaitsProgress = false
				if w.accepts(uid) {
					progress(s)
				}
			})
		}
		return
	}
	if !follows {
		l.scheduler.expedite()
	}
	lost := increased(&l.dropped, l.progress)
	l.crowded, l.anyRefused = false, false
	for _, t := range l.topics {
		if missed := increased(&t.dropped, t.events, t.tail); missed || lost {
			t.give((*watchstate.State).Interrupted)
		}
		if t.refusedPolls > 0 {
			l.anyRefused = true
			give(t, uid, err, t.refusedProgress(p))
		} else {
			give(t, uid, err, progress)
		}
	}
	relist(waiting)
}

// relist puts watches that were taken from progressWaiters back into that list, unless they have ended or no longer need the next
// progress message.
func relist(watches []*Watcher) {
	for _, w := range watches {
		w.step(func(*watchstate.State) { w.awaitsProgress = false })
	}
}

func (l *listener) markAlive() { l.aliveAt.Store(int64(time.Since(l.began))) }

func (l *listener) alive() bool {
	at := time.Duration(l.aliveAt.Load())
	return at > 0 && time.Since(l.began)-at < aliveFor
}
