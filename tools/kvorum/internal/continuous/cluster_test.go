package continuous

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/backups"
	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/internal/feed"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// fakeCluster is a cluster whose bases have no keys. It begins at revision 6, before journal entry 3.
type fakeCluster struct {
	t    *testing.T
	path string // of the backup

	mu        sync.Mutex
	uid       string
	revision  int64
	nextEntry uint64 // 0 for a cluster without a journal
	events    []*kvpb.Event
	entries   []*kvpb.JournalEntry
	compacted int64
	// withheld is the number of the newest events that the feed does not deliver yet.
	withheld int
	// noQuorum refuses all linearizable reads.
	noQuorum   bool
	reports    int
	bases      []int64             // the revisions of the bases that were saved
	beforeBase func()              // is called with mu locked
	baseTime   time.Duration       // how long a base takes
	polledAt   map[int64]time.Time // by the revision after which events were asked for
}

// withCluster runs a test with virtual time.
func withCluster(t *testing.T, test func(*testing.T, *fakeCluster)) {
	path := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		test(t, &fakeCluster{t: t, path: path, uid: "first", revision: 6, nextEntry: 3, polledAt: map[int64]time.Time{}})
	})
}

func (c *fakeCluster) change(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

// put makes a revision with a number of puts that have a lease. c.mu is locked.
func (c *fakeCluster) put(puts int, lease int64) {
	c.revision++
	for i := range puts {
		kv := &kvpb.KeyValue{Key: fmt.Append(nil, "key", i), CreateRevision: c.revision, ModRevision: c.revision, Version: 1, Lease: lease}
		kv.TimeNanos = time.Now().UnixNano()
		c.events = append(c.events, &kvpb.Event{Type: kvpb.Event_PUT, Kv: kv, Sub: int64(i), Last: i == puts-1})
	}
}

// log adds an entry to the journal. c.mu is locked.
func (c *fakeCluster) log(e *kvpb.JournalEntry) {
	e.Number, e.Revision = c.nextEntry, c.revision
	c.entries = append(c.entries, e)
	c.nextEntry++
}

func (c *fakeCluster) answer(ask *kvpb.BackupRequest) (*kvpb.BackupPage, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := &kvpb.BackupPage{
		Revision: c.revision, TimeMillis: time.Now().UnixMilli(), ClusterId: 1, ClusterUid: c.uid,
		NextEntry: c.nextEntry, LeasesJournaled: c.nextEntry != 0,
	}
	switch {
	case c.noQuorum:
		return nil, api.Errorf(api.KindNoLeader, "no leader")
	case ask.Revision != 0:
		p.Revision = ask.Revision
	}
	for _, e := range c.entries {
		if ask.Batch && e.Number >= ask.Entry {
			p.Entries = append(p.Entries, e)
		} else if e.Number == ask.Entry {
			p.Entry = e
		}
	}
	return proto.CloneOf(p), nil
}

func (c *fakeCluster) Backup(_ context.Context, ask *kvpb.BackupRequest, take func([]byte) error) error {
	p, err := c.answer(ask)
	if err != nil {
		return err
	}
	return take(must.In(c.t).Get(proto.Marshal(p)))
}

// Call answers the reads of the cluster's position.
func (c *fakeCluster) Call(_ context.Context, _ string, _, resp proto.Message) error {
	p, err := c.answer(&kvpb.BackupRequest{})
	if err != nil {
		return err
	}
	proto.Merge(resp, p)
	return nil
}

func (c *fakeCluster) BackupSaved(context.Context) error {
	c.change(func() { c.reports++ })
	return nil
}

func (c *fakeCluster) Conn() *nats.Conn { return nil }

// RequestMsgWithContext answers a poll of the feed after a tenth of a second, even without a quorum.
// One that only holds the history does not wait.
func (c *fakeCluster) RequestMsgWithContext(ctx context.Context, m *nats.Msg) (*nats.Msg, error) {
	var ask kvpb.FeedRequest
	if err := proto.Unmarshal(m.Data, &ask); err != nil {
		return nil, err
	}
	if ask.MaxBytes != 1 && !wait.Sleep(ctx, time.Second/10) {
		return nil, ctx.Err()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	after := feed.Position(ask.After)
	if c.polledAt != nil {
		c.polledAt[after.Revision] = time.Now()
	}
	if after.Revision < c.compacted {
		return nil, api.Errorf(api.KindCompacted, "compacted")
	}
	page := &kvpb.FeedResponse{ClusterUid: c.uid, NextEntry: c.nextEntry}
	for _, e := range c.events[:len(c.events)-c.withheld] {
		if position.Of(e).After(after) {
			page.Events, page.Through = append(page.Events, e), feed.Wire(position.Of(e))
		}
	}
	return &nats.Msg{Data: must.In(c.t).Get(proto.Marshal(page))}, nil
}

// save is the SaveFunc.
func (c *fakeCluster) save(ctx context.Context, b Base) (summary backup.Summary, err error) {
	var takes time.Duration
	c.change(func() {
		takes = c.baseTime
		if c.beforeBase != nil {
			c.beforeBase()
		}
	})
	p, err := c.answer(&kvpb.BackupRequest{Revision: b.Revision})
	if err != nil {
		return summary, err
	}
	draft, err := b.Create()
	if err != nil {
		return summary, err
	}
	defer draft.Abandon()
	page := must.In(c.t).Get(proto.Marshal(p))
	if err := errors.Join(summary.AddEncoded(page), draft.AddEncoded(page)); err != nil {
		return summary, err
	}
	if takes > 0 && !wait.Sleep(ctx, takes) {
		return summary, ErrInterrupted
	}
	if b.Check != nil {
		if err := b.Check(&summary); err != nil {
			return summary, err
		}
	}
	c.change(func() { c.bases = append(c.bases, p.Revision) })
	return summary, draft.Finish()
}

// start runs the backup until it is idle. stop ends it if it is still running, and returns its result.
func (c *fakeCluster) start(o Options) (stop func() (revision int64, err error)) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var running sync.WaitGroup
	var revision int64
	var err error
	running.Go(func() { revision, err = Run(ctx, c, c.path, o, io.Discard, c.save) })
	stop = func() (int64, error) {
		cancel()
		running.Wait()
		return revision, err
	}
	c.t.Cleanup(func() { _, _ = stop() })
	synctest.Wait()
	return stop
}

// pass lets time pass, and waits until the backup is idle.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// expectPages checks the pages with changes in the newest chain. It writes an event as "revision.place",
// a journal entry as "#number", and a lease as "Lid".
func (c *fakeCluster) expectPages(want ...string) {
	c.t.Helper()
	var got []string
	must.OK(c.t, backups.EachPage(c.t.Context(), c.path, nil, func(p *kvpb.BackupPage) error {
		var parts []string
		for _, e := range p.Events {
			parts = append(parts, fmt.Sprintf("%d.%d", e.Kv.ModRevision, e.Sub))
		}
		for _, e := range append(p.Entries, p.Entry) {
			if e != nil {
				parts = append(parts, fmt.Sprint("#", e.Number))
			}
		}
		for _, l := range p.Leases {
			parts = append(parts, fmt.Sprint("L", l.Id))
		}
		if len(parts) > 0 {
			got = append(got, strings.Join(parts, " "))
		}
		return nil
	}))
	if !slices.Equal(got, want) {
		c.t.Errorf("the backup has the pages %q, want %q", got, want)
	}
}

func (c *fakeCluster) expectBases(want ...int64) {
	c.t.Helper()
	c.change(func() {
		if !slices.Equal(c.bases, want) {
			c.t.Errorf("the bases have the revisions %v, want %v", c.bases, want)
		}
	})
}
