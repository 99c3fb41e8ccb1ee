package client

import (
	"context"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client/watchstate"
)

// step gives the state what happened, if the watch goes on.
func (w *Watcher) step(happen func(*watchstate.State)) {
	w.mu.Lock()
	if w.err == nil {
		happen(w.state)
		w.plan()
	}
	w.unlock()
}

// unlock ends a change. It wakes a reader if there is one and something for it;
// who is woken for nothing or with more to come wakes the next.
func (w *Watcher) unlock() {
	wake := w.waiting > 0
	if wake && w.err == nil {
		_, wake = w.state.Peek()
	}
	w.mu.Unlock()
	if wake {
		w.wakeup.Notify()
	}
}

// end ends the watch. The first word counts.
func (w *Watcher) end(err error) {
	w.mu.Lock()
	first := w.err == nil
	if first {
		w.err = err
	}
	w.unlock()
	if first {
		w.cancel(nil)
		w.c.ignore(w)
		close(w.done)
	}
}

// plan has the state's question asked, if it has one, and progress passed on, if it needs that.
func (w *Watcher) plan() {
	if !w.awaitsProgress && !w.state.Steady() {
		w.awaitsProgress = true
		w.listener.progressWaiters.add(w)
	}
	a := &w.asker
	q, ok := w.state.Question()
	herd := q.Herd && w.inPlace && a.pause == 0
	if !ok || q.Since == nil || a.busy || a.waiting && (!a.herd || herd) {
		return
	}
	pause := a.pause
	if herd {
		pause = herdSpread
	}
	a.ticket++
	a.waiting, a.herd = true, herd
	w.listener.scheduler.add(entry{w, a.ticket}, pause)
}

// asked is a question of a watch.
type asked struct {
	w        *Watcher
	question watchstate.Question
	herd     bool // it has no sign of a missed event, and nobody waits for it to be in place
	failed   bool // its last request has
	// unchecked: it begins at a position that its user gave, and has had no answer yet.
	unchecked bool
}

// begin takes the state's question, if it still has one.
func (w *Watcher) begin(ticket int) (a asked, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if ticket != w.asker.ticket || w.err != nil {
		return asked{}, false
	}
	q, ok := w.state.Question()
	w.asker.waiting, w.asker.busy = false, ok
	return asked{w: w, question: q, herd: q.Herd && w.inPlace, failed: w.asker.failed, unchecked: !w.inPlace && !w.fromNow}, ok
}

// finish gives the state what its question has led to.
func (w *Watcher) finish(q watchstate.Question, answer *watchstate.Answer, err error) {
	w.mu.Lock()
	w.asker.busy, w.asker.failed, w.historyErr = false, err != nil, err
	switch {
	case w.err != nil:
	case err == nil:
		w.answered(q, *answer)
	default:
		w.asker.backOff(err)
		err = w.refused(q, err)
	}
	if w.err == nil && err == nil {
		w.plan()
	}
	w.unlock()
	if err != nil {
		w.end(err)
	}
}

func (w *Watcher) answered(q watchstate.Question, a watchstate.Answer) {
	w.state.Answer(q, a)
	if next, _ := w.state.Question(); next.Futile > 0 {
		w.asker.backOff(nil)
	} else {
		w.asker.pause = 0
	}
	w.join()
}

// join lets Watch return.
func (w *Watcher) join() {
	if !w.inPlace {
		w.inPlace = true
		close(w.joined)
	}
}

// refused takes that there was no answer. The error ends the watch.
func (w *Watcher) refused(q watchstate.Question, err error) error {
	switch kind := api.KindOf(err); {
	case w.ctx.Err() != nil:
		return context.Cause(w.ctx)
	case kind == api.KindCompacted:
		var at int64
		if e, ok := asError(err); ok {
			at = e.Compacted
		}
		return w.state.Compacted(q, at)
	case kind.Retryable(), kind == api.KindFutureRevision:
		return nil
	}
	return err
}
