package continuous

import (
	"cmp"
	"context"
	"time"

	"github.com/kvorum/kvorum/internal/feed"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const (
	// writeEvery is how often pending changes are written, and so how much a crash can cost.
	writeEvery = time.Second
	// markEvery is how often an idle backup writes a page that only advances its time.
	markEvery = 10 * time.Second
	// pendingMax is the size of pending events, in bytes, above which they are written at once.
	pendingMax = 4 << 20
	// packFrom is the index of an event within its revision from which deletes are packed several to an event: see package
	// deleterun.
	packFrom = 10_000
)

// record appends the cluster's changes to the backup, which must have a base. It never returns nil:
// it ends with ctx, with a failure, or with errBaseDue.
//
// Two goroutines wait for the cluster: one polls for events, and one reads the cluster's position linearizably. They only pass on
// what they receive, and the calling goroutine does all the work.
func (r *recorder) record(ctx context.Context) error {
	last := r.dest.Last()
	r.pending, r.journal, r.unreached = pendingEvents{}, pendingEntries{}, confirmation{}
	r.heardAt, r.term = time.Now(), last.Term
	r.needs.Store(&need{last.Revision, r.heardAt})
	if err := r.writeMetadata(ctx); err != nil {
		return err
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	pages := make(chan *kvpb.FeedResponse)
	feedEnded := make(chan error, 1)
	go func() {
		follower := feed.NewFollower(r.feed, feed.Public, api.End(last.Revision), r.log)
		feedEnded <- follower.Follow(ctx, func(p *kvpb.FeedResponse) error {
			select {
			case pages <- p:
			case <-ctx.Done():
			}
			return ctx.Err()
		})
	}()
	confirmations := make(chan confirmation)
	go confirm(ctx, r.cluster, r.confirmInterval(), confirmations)

	ticker := time.NewTicker(writeEvery)
	defer ticker.Stop()
	for r.upload == nil || !r.upload.writer.Full() {
		select {
		case p := <-pages:
			if err := r.receive(ctx, p); err != nil {
				return err
			}
		case c := <-confirmations:
			if r.unreached.at.IsZero() {
				r.unreached = c
				r.journal.learnEnd(c.nextEntry)
			}
		case now := <-ticker.C:
			r.warnIfStalled(now, r.stallCause())
			if err := r.tick(ctx); err != nil {
				return err
			}
		case err := <-feedEnded:
			// The changes that have arrived are written even if ctx has ended.
			return cmp.Or(r.writePending(context.WithoutCancel(ctx)), err)
		}
	}
	return errBaseDue
}

// receive adds the events of a page from the feed to r.pending. It writes the pending events at once, without waiting for the
// next tick, if they take too much memory or if users or roles have changed.
func (r *recorder) receive(ctx context.Context, p *kvpb.FeedResponse) error {
	if err := r.checkUID(p.ClusterUid); err != nil {
		return err
	}
	r.heardAt, r.term = time.Now(), p.Term
	r.needs.Store(&need{r.dest.Last().Revision, r.heardAt})
	r.journal.learnEnd(p.NextEntry)
	if len(p.Events) > 0 {
		r.partialProgress() // one revision can take many pages
	}
	for _, e := range p.Events {
		r.pending.add(e, e.Sub >= packFrom)
	}

	authChanged := p.AuthRevision != r.authRevision
	if !authChanged && r.pending.bytes <= pendingMax {
		return nil
	}
	if err := r.writePending(ctx); err != nil {
		return err
	}
	r.authRevision = p.AuthRevision
	return nil
}

// tick writes the pending changes. If the backup has then reached the cluster's position in r.unreached, it is up to date, and
// tick also does the periodic work.
func (r *recorder) tick(ctx context.Context) error {
	if err := r.writePending(ctx); err != nil {
		return err
	}
	if r.dest.NeedsBase() {
		return errBaseDue
	}
	r.health.recordSaved(r.dest.Saved(), r.unreached)
	r.reportIfSaved(ctx)
	if err := r.maintainChains(ctx); err != nil {
		return err
	}

	reached, last := r.unreached, r.dest.Last()
	if !reached.reachedBy(last) {
		return nil
	}
	r.unreached, r.failure = confirmation{}, nil
	r.progress()
	r.releaseBaseHistory()
	// Write a page that only advances the backup's time. A restore to a time needs to know that nothing else happened until then.
	if reached.at.UnixMilli() >= last.TimeMillis+markEvery.Milliseconds() {
		mark := r.nextPage()
		mark.TimeMillis = reached.at.UnixMilli()
		if err := r.appendAndSync(mark); err != nil {
			return err
		}
	}
	if time.Since(r.reportedAt) >= reportEvery && r.unreported.at.IsZero() {
		r.unreported = reached
		r.reportIfSaved(ctx)
	}
	switch {
	case r.wantsBase():
		return errBaseDue
	case time.Since(r.metadataAt) > metadataEvery:
		return r.writeMetadata(ctx)
	}
	return nil
}

// maintainChains advances the base that is being saved in the background. Without one, it prunes old chains, which takes effect
// once the newest chain has caught up.
func (r *recorder) maintainChains(ctx context.Context) error {
	if r.upload != nil {
		return r.advanceUpload(ctx)
	}
	if _, ok := r.dest.(inSegments); ok {
		return r.prune()
	}
	return nil
}
