package follow

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/protocol/deleterun"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/feed"
)

const (
	// writeEvery is how often what happened is written, and so how much a crash can cost.
	writeEvery = time.Second
	// markEvery is how often a page tells that nothing has happened.
	markEvery = 10 * time.Second
	// restEvery is how often members, and leases and users that the journal lacks, are written as
	// they are.
	restEvery = time.Hour
	// stalledEvery is how often a backup that hears nothing from the cluster logs an error.
	stalledEvery = 30 * time.Second
	// baseLateMax is how long a scheduled base may be overdue while the backup is reported as good.
	baseLateMax = time.Hour
	// pendingMax is about how many bytes of events wait to be written.
	pendingMax = 4 << 20
	// eventBytes is about what an event takes beside its key and value.
	eventBytes = 64
	// packFrom is the place in a revision from which its deletes are packed.
	packFrom = 10_000
	// packVersion is the cluster version whose releases all read packed deletes.
	packVersion = 6
)

// following writes what happens to a directory.
type following struct {
	Options
	save   SaveFunc
	stderr io.Writer
	client *client.Client
	feed   feed.Conn // the client, for polls whose events the nodes keep across a compaction
	path   string
	uid    string // of the cluster; empty below cluster version 2
	// identifiedAt is the cluster's revision at the start of this attempt. A new base is no older.
	identifiedAt int64
	// A new base is needed: events are missing, or --base-every has passed.
	gap, baseDue bool
	baseAfter    time.Time // a scheduled base waits until then

	dir    destination
	log    *slog.Logger
	health *health
	leases map[int64]int64 // times to live of leases that the backup has
	auth   uint64          // revision of the users, as the feed tells it
	rested time.Time       // when leases and users were written last

	events []*kvpb.Event
	whole  int       // how many of them are of whole revisions
	bytes  int       // of all of them
	heard  time.Time // when the cluster last told that there was no more
	term   uint64

	packer deleterun.Packer
	packs  bool // the cluster has packVersion

	journal
	timed       bool  // the last event that was written has a time
	leasesSince int64 // after this revision the journal has leases, though the backup's does not; 0: unknown

	progress  func()       // resets the stall timeout
	advanced  time.Time    // when it last made progress
	confirmed confirmation // not yet reached by the backup; zero for none
	unsaved   confirmation // reached, and to be reported once that is saved; zero for none
	failure   error        // the last retryable one since it made progress
	reported  time.Time    // when it last updated the cluster's metric
	warned    time.Time    // when it last logged that it is stalled
}

// warnIfStalled keeps saying so, with the cause, while the backup makes no progress.
func (f *following) warnIfStalled(now time.Time, cause error) {
	if silent := now.Sub(f.advanced); silent >= stalledEvery && now.Sub(f.warned) >= stalledEvery {
		f.warned = now
		f.log.Error("the backup is not advancing", "for", silent.Round(time.Second), "error", cause)
	}
}

// working counts a part of a long write as progress, unless an attempt has failed since the backup
// was last up to date: it might repeat that part for ever.
func (f *following) working() {
	if f.failure == nil {
		f.progress()
	}
}

// cause is the best known reason for a lack of progress.
func (f *following) cause() error {
	return cmp.Or(f.dir.Failure(), f.failure, f.client.Conn().LastError(), errors.New("no quorum is reachable"))
}

// merged returns all pages that a request asks for as one.
func (f *following) merged(ctx context.Context, ask *kvpb.BackupRequest) (*kvpb.BackupPage, error) {
	all := &kvpb.BackupPage{}
	err := f.client.Backup(ctx, ask, func(page []byte) error {
		return proto.UnmarshalOptions{Merge: true}.Unmarshal(page, all)
	})
	if all.Auth != nil {
		all.Auth.Continues = false // the merged pages are the whole list
	}
	return all, err
}

// rest is merged, for the cluster that is being followed.
func (f *following) rest(ctx context.Context, ask *kvpb.BackupRequest) (*kvpb.BackupPage, error) {
	all, err := f.merged(ctx, ask)
	if err != nil {
		return nil, err
	}
	return all, f.checkUID(all.ClusterUid)
}

// run follows until ctx ends, or something fails.
func (f *following) run(ctx context.Context) error {
	last := f.dir.Last()
	f.leases, f.events, f.whole, f.bytes, f.heard, f.term = nil, nil, 0, 0, time.Now(), last.Term
	f.journal = journal{}
	if err := f.writeRest(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	pages, ended := make(chan *kvpb.FeedResponse), make(chan error, 1)
	go func() {
		ended <- feed.NewFollower(f.feed, feed.Public, api.End(last.Revision), f.log).Follow(ctx, func(p *kvpb.FeedResponse) error {
			select {
			case pages <- p:
			case <-ctx.Done():
			}
			return ctx.Err()
		})
	}()
	confirmations := make(chan confirmation)
	f.confirmed = confirmation{}
	go confirm(ctx, f.client, last.NextEntry != 0, min(confirmEvery, cmp.Or(f.StallTimeout/4, confirmEvery)), confirmations)
	tick := time.NewTicker(writeEvery)
	defer tick.Stop()
	for {
		select {
		case p := <-pages:
			if err := f.take(ctx, p); err != nil {
				return err
			}
		case c := <-confirmations:
			if f.confirmed.at.IsZero() {
				f.confirmed, f.nextEntry = c, max(f.nextEntry, c.nextEntry)
			}
		case now := <-tick.C:
			f.warnIfStalled(now, f.cause())
			if err := f.tick(ctx); err != nil {
				return err
			}
		case err := <-ended:
			// What it has is written, also when it was interrupted.
			return cmp.Or(f.write(context.WithoutCancel(ctx)), err)
		}
	}
}

// tick writes the pending events, and does what is due once the backup is up to date.
func (f *following) tick(ctx context.Context) error {
	if err := f.write(ctx); err != nil {
		return err
	}
	if f.dir.NeedsBase() {
		return errBaseDue
	}
	f.report(ctx)
	c, last := f.confirmed, f.dir.Last()
	if !c.reachedBy(last) {
		return nil
	}
	f.confirmed, f.failure = confirmation{}, nil
	f.progress()
	if last.LeasesJournaled {
		f.leasesSince = 0
	} else if c.leasesJournaled && f.leasesSince == 0 {
		f.leasesSince = c.revision
	}
	if c.at.UnixMilli() >= last.TimeMillis+markEvery.Milliseconds() {
		mark := f.page()
		mark.TimeMillis = c.at.UnixMilli()
		if err := f.add(mark); err != nil {
			return err
		}
	}
	if time.Since(f.reported) >= reportEvery && f.unsaved.at.IsZero() {
		f.unsaved = c
		f.report(ctx)
	}
	switch {
	case f.BaseEvery > 0 && f.dir.BaseDue(f.BaseEvery) && !time.Now().Before(f.baseAfter):
		return errBaseDue
	case last.NextEntry == 0 && f.timed && f.dir.BaseDue(0): // the cluster has a journal now
		return errBaseDue
	case f.leasesSince != 0 && last.Revision > f.leasesSince && f.dir.BaseDue(0):
		return errBaseDue
	case time.Since(f.rested) > restEvery:
		return f.writeRest(ctx)
	}
	return nil
}

// report updates the cluster's metric once the backup was up to date, and that state is saved.
// While bases keep failing it does not, so that the cluster's alert fires even if nobody scrapes this process.
func (f *following) report(ctx context.Context) {
	if f.unsaved.reachedBy(f.dir.Saved()) && !f.health.basesFail() && !f.baseOverdue() {
		f.unsaved, f.reported = confirmation{}, time.Now()
		ReportSaved(ctx, f.client)
	}
}

// baseOverdue reports whether the scheduled base is long overdue. Unlike the count of failures, that
// survives a restart: a base that stalls, or fills the disk, ends the process.
func (f *following) baseOverdue() bool {
	return f.BaseEvery > 0 && f.dir.BaseDue(f.BaseEvery+baseLateMax)
}

// take gathers what happened.
func (f *following) take(ctx context.Context, p *kvpb.FeedResponse) error {
	if err := f.checkUID(p.ClusterUid); err != nil {
		return err
	}
	f.heard, f.term, f.nextEntry = time.Now(), p.Term, max(f.nextEntry, p.NextEntry)
	if len(p.Events) > 0 {
		f.working() // one revision can take many pages
	}
	if !f.packs && slices.ContainsFunc(p.Events, func(e *kvpb.Event) bool { return e.Sub >= packFrom }) {
		status := new(kvpb.StatusResponse)
		if err := f.client.Call(ctx, api.SubjectStatus, &kvpb.StatusRequest{}, status); err != nil {
			return err
		}
		f.packs = status.ClusterVersion >= packVersion
	}
	for _, e := range p.Events {
		if f.packs && e.Sub >= packFrom {
			f.events = f.packer.Append(f.events, e)
		} else {
			f.events = append(f.events, e)
		}
		f.bytes += e.Kv.DataBytes() + eventBytes
		if e.Last {
			f.whole = len(f.events)
		}
	}
	if changed := p.AuthRevision != f.auth; changed || f.bytes > pendingMax {
		if err := f.write(ctx); err != nil {
			return err
		}
		f.auth = p.AuthRevision
		if changed && f.dir.Last().NextEntry == 0 {
			return f.writeRest(ctx)
		}
	}
	return nil
}
