package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/backup"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/feed"
)

const (
	// writeEvery is how often what happened is written, and so how much a crash can cost.
	writeEvery = time.Second
	// markEvery is how often a page tells that nothing has happened.
	markEvery = 10 * time.Second
	// restEvery is how often leases and users are written as they are, of which the feed
	// does not tell all.
	restEvery = time.Hour
	// stalledEvery is how often a backup that hears nothing from the cluster logs an error.
	stalledEvery = 30 * time.Second
	// pendingMax is about how many bytes of events wait to be written.
	pendingMax = 4 << 20
)

// followSnapshot goes on with the backup in a directory until it is interrupted.
func followSnapshot(ctx context.Context, s *session, path string) (err error) {
	c, err := s.connect(ctx)
	if err != nil {
		return err
	}
	dir, err := backup.OpenDir(path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dir.Close()) }()
	f := &following{client: c, dir: dir, log: slog.New(slog.NewTextHandler(s.Err, nil))}
	if dir.Last() != nil {
		if err := f.same(ctx); err != nil {
			return err
		}
	}
	for anew := dir.Last() == nil; ; {
		if anew {
			done, err := s.saveNew(ctx, c, dir.NewBase, dir.Begin)
			if err != nil {
				return err
			}
			fmt.Fprintf(s.Err, "%s begins with %d keys as of revision %d, and follows what happens\n", path, done.Keys, done.Revision)
		}
		err := f.run(ctx)
		later := api.KindOf(err).Retryable()
		switch anew = errors.Is(err, client.ErrCompacted); {
		case anew:
			fmt.Fprintf(s.Err, "kvorum: what happened after revision %d was compacted: beginning anew\n", dir.Last().Revision)
		case ctx.Err() != nil && (later || errors.Is(err, ctx.Err())):
			_, err = fmt.Fprintf(s.Out, "%s has everything up to revision %d\n", path, dir.Last().Revision)
			return err
		case !later:
			return err
		default:
			f.log.Warn("following again in a moment", "error", err)
			select {
			case <-time.After(writeEvery):
			case <-ctx.Done():
			}
		}
	}
}

// following writes what happens to a directory.
type following struct {
	client *client.Client
	dir    *backup.Dir
	log    *slog.Logger
	leases map[int64]int64 // times to live of leases that the backup has
	auth   uint64          // revision of the users, as the feed tells it
	rested time.Time       // when leases and users were written last

	events []*kvpb.Event
	whole  int       // how many of them are of whole revisions
	bytes  int       // of all of them
	heard  time.Time // when the cluster last told that there was no more
	term   uint64

	warned time.Time // when it last logged that it is stalled
}

// warnIfStalled keeps saying so, with the connection's error, while the cluster is silent.
func (f *following) warnIfStalled(now time.Time, cause error) {
	if silent := now.Sub(f.heard); silent >= stalledEvery && now.Sub(f.warned) >= stalledEvery {
		f.warned = now
		f.log.Error("the backup is not advancing", "for", silent.Round(time.Second), "error", cmp.Or(cause, errors.New("no node answers")))
	}
}

// same refuses a cluster that cannot be the one that was followed.
func (f *following) same(ctx context.Context) error {
	was := f.dir.Last()
	now, err := f.rest(ctx, 0)
	switch {
	case err != nil:
		return err
	case now.ClusterId != was.ClusterId:
		return fmt.Errorf("the backup is of the cluster %016x, this is %016x: name another directory", was.ClusterId, now.ClusterId)
	case now.Revision < was.Revision:
		return fmt.Errorf("the backup ends with revision %d, and this cluster is at %d: it is another one, or has lost data. Name another directory", was.Revision, now.Revision)
	}
	return nil
}

// rest gives all but the keys as of a revision.
func (f *following) rest(ctx context.Context, revision int64) (*kvpb.BackupPage, error) {
	all := &kvpb.BackupPage{}
	err := f.client.Backup(ctx, &kvpb.BackupRequest{Revision: revision, WithoutKeys: true}, func(page []byte) error {
		return proto.UnmarshalOptions{Merge: true}.Unmarshal(page, all)
	})
	return all, err
}

// run follows until ctx ends, or something fails.
func (f *following) run(ctx context.Context) error {
	last := f.dir.Last()
	f.leases, f.events, f.whole, f.bytes, f.heard, f.term = nil, nil, 0, 0, time.Now(), last.Term
	if err := f.writeRest(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	pages, ended := make(chan *kvpb.FeedResponse), make(chan error, 1)
	go func() {
		ended <- feed.NewFollower(f.client.Conn(), feed.Public, api.End(last.Revision), f.log).Follow(ctx, func(p *kvpb.FeedResponse) error {
			select {
			case pages <- p:
			case <-ctx.Done():
			}
			return ctx.Err()
		})
	}()
	tick := time.NewTicker(writeEvery)
	defer tick.Stop()
	for {
		select {
		case p := <-pages:
			if err := f.take(ctx, p); err != nil {
				return err
			}
		case now := <-tick.C:
			f.warnIfStalled(now, f.client.Conn().LastError())
			err := f.write(ctx)
			if err == nil && time.Since(f.rested) > restEvery {
				err = f.writeRest(ctx)
			}
			if err != nil {
				return err
			}
		case err := <-ended:
			// What it has is written, also when it was interrupted.
			return errors.Join(f.write(context.WithoutCancel(ctx)), err)
		}
	}
}

// take gathers what happened.
func (f *following) take(ctx context.Context, p *kvpb.FeedResponse) error {
	f.heard, f.term = time.Now(), p.Term
	for _, e := range p.Events {
		f.events = append(f.events, e)
		f.bytes += len(e.Kv.Key) + len(e.Kv.Value)
		if e.Last {
			f.whole = len(f.events)
		}
	}
	if changed := p.AuthRevision != f.auth; changed || f.bytes > pendingMax {
		if err := f.write(ctx); err != nil {
			return err
		}
		if f.auth = p.AuthRevision; changed {
			return f.writeRest(ctx)
		}
	}
	return nil
}

// write writes whole revisions, or after a while that there were none.
func (f *following) write(ctx context.Context) error {
	p, last := f.page(), f.dir.Last()
	if f.whole == 0 && p.TimeMillis < last.TimeMillis+markEvery.Milliseconds() {
		return nil
	}
	p.Events = f.events[:f.whole]
	for i := len(p.Events) - 1; i >= 0; i-- {
		kv := p.Events[i].Kv
		if kv.Lease == 0 || f.leases[kv.Lease] != 0 {
			continue
		}
		there, err := f.rest(ctx, kv.ModRevision)
		if errors.Is(err, client.ErrCompacted) {
			there, err = f.rest(ctx, 0)
		}
		if err != nil {
			return err
		}
		f.leases[kv.Lease] = gone
		p.Leases = append(p.Leases, f.unknown(there.Leases)...)
	}
	if f.whole > 0 {
		p.Revision = p.Events[f.whole-1].Kv.ModRevision
	}
	f.events, f.whole, f.bytes = slices.Clone(f.events[f.whole:]), 0, 0
	return f.dir.Add(p)
}

// gone stands for the time to live of a lease that ended before anybody asked for it. A
// restore gives it one.
const gone = -1

// page goes on where the backup ends.
func (f *following) page() *kvpb.BackupPage {
	last := f.dir.Last()
	return &kvpb.BackupPage{Revision: last.Revision, TimeMillis: max(last.TimeMillis, f.heard.UnixMilli()), ClusterId: last.ClusterId, Term: f.term}
}

// unknown are the leases that the backup does not have yet, or otherwise.
func (f *following) unknown(leases []*kvpb.BackupLease) (list []*kvpb.BackupLease) {
	for _, l := range leases {
		if f.leases[l.Id] != l.TtlMillis {
			f.leases[l.Id] = l.TtlMillis
			list = append(list, l)
		}
	}
	return list
}

// writeRest writes the leases, users and roles as they are.
func (f *following) writeRest(ctx context.Context) error {
	there, err := f.rest(ctx, 0)
	if err != nil {
		return err
	}
	f.leases, f.rested = map[int64]int64{}, time.Now()
	p := f.page()
	p.Leases, p.Auth, p.Members = f.unknown(there.Leases), there.Auth, there.Members
	return f.dir.Add(p)
}
