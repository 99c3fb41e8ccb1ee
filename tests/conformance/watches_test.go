package conformance

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/internal/testkit/check"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/relay"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tests/harness"
)

const watched = "/w/"

// follow opens a watch and a view, and returns the revision after which the watch starts. The watch
// has delivered one change, so it knows its store.
func (s *scene) follow(d *driver) (watch, view *call, start int64) {
	s.t.Helper()
	watch, _ = s.open(d, command{Op: "watch", Key: []byte(watched), Revision: s.put(watched+"old", "")})
	view, _ = s.open(d, command{Op: "view", Key: []byte(watched)})
	start = s.put(watched+"first", "")
	s.ok(watch.next())
	return watch, view, start
}

// judgeWatch checks that a watch delivers exactly the changes after start, up to the revision last.
func (s *scene) judgeWatch(h check.History, watch *call, start, last int64) error {
	changes, failure := changesUpTo(watch, last)
	return errors.Join(
		check.Watches(h.Events, nil, []check.Watch{recordedWatch(h, s.library.name, watched, start, changes)}),
		expect("the watch", failure, ""),
	)
}

// awaitView waits until a view equals the store.
func (s *scene) awaitView(d *driver, view *call) (err error) {
	wait.Poll(s.ctx, pollInterval, func() bool {
		r := d.do(command{Op: "snapshot", Target: view.id})
		err = s.sameEntries("the view", r, watched)
		return err == nil || r.Error != ""
	})
	return err
}

// lostEvents drops everything that the fan-out publishes, so that only polling can find the changes.
func lostEvents(s *scene) error {
	d, p := s.connect()
	watch, view, start := s.follow(d)
	p.setDrop(isEvent)
	must.OK(s.t, must.Err(s.admin.Delete(s.ctx, watched+"old")))
	last := s.put(watched+"new", "")
	return errors.Join(s.judgeWatch(s.history(), watch, start, last), s.awaitView(d, view))
}

// watchDuringPurge opens a watch of a key that the purge of its bucket has yet to remove.
func watchDuringPurge(s *scene) error {
	const lastKey = watched + "last"
	d, p := s.connect()
	must.OK(s.t, s.admin.Call(s.ctx, api.SubjectBucketSet, &kvpb.BucketSetRequest{Name: "w"}, new(kvpb.BucketResponse)))
	for batch := range 50 { // more keys than one step removes
		txn := s.admin.Txn()
		for i := range 100 {
			txn = txn.Then(client.Put(fmt.Sprint(watched, batch, "-", i), nil, client.WithBucketOwned()))
		}
		must.In(s.t).Get(txn.Commit(s.ctx))
	}
	start := must.In(s.t).Get(s.admin.Put(s.ctx, lastKey, nil, client.WithBucketOwned())).Revision
	var first kvpb.BucketPurgeResponse
	must.OK(s.t, s.admin.Call(s.ctx, api.SubjectBucketPurge, &kvpb.BucketPurgeRequest{Bucket: "w", Background: true}, &first))
	must.Equal(s.t, len(first.Next) > 0, true)

	watch, _ := s.open(d, command{Op: "watch", Key: []byte(lastKey), Revision: start})
	s.ok(watch.next()) // the key's delete
	if n := p.purgeRefusals.Load(); n > 0 {
		return fmt.Errorf("the watch has waited for the purge: %d requests were refused", n)
	}
	return nil
}

// largeRevision deletes keys whose events do not fit in one reply.
func largeRevision(s *scene) error {
	var start int64
	for batch := range 11 {
		txn := s.admin.Txn()
		for i := range 100 {
			txn = txn.Then(client.Put(fmt.Sprint(watched, batch, "-", i, strings.Repeat("k", 4000)), nil))
		}
		result, err := txn.Commit(s.ctx)
		must.OK(s.t, err)
		start = result.Revision
	}
	deleted, err := s.admin.DeleteRange(s.ctx, client.Prefix(watched))
	must.OK(s.t, err)
	h := s.history()
	d, _ := s.connect()
	watch, _ := s.open(d, command{Op: "watch", Key: []byte(watched), Revision: start})
	return s.judgeWatch(h, watch, start, deleted.Revision)
}

// compaction removes changes that a disconnected client has missed.
func compaction(s *scene) error {
	d, p := s.connect()
	watch, view, _ := s.follow(d)
	p.setCut(true)
	s.cluster.Fanouts[0].Kill() // It would keep the events in its memory.
	must.OK(s.t, must.Err(s.admin.Delete(s.ctx, watched+"old")))
	s.put(watched+"new", "1")
	must.OK(s.t, must.Err(s.admin.Compact(s.ctx, s.put(watched+"new", "2"), true)))
	s.cluster.Nodes[0].Restart() // It would keep them for the fan-out's return.
	s.cluster.AwaitPut("the restarted node", s.admin, "/restarted", nil)
	s.cluster.Fanouts[0].Start()
	p.setCut(false)
	return errors.Join(expect("the watch", watch.next(), "compacted"), s.awaitView(d, view))
}

func restore(s *scene) error {
	backup := filepath.Join(s.t.TempDir(), "backup")
	harness.Run(s.t, "kvorum", "snapshot", "save", "--server", s.cluster.URLs[0], backup)
	return s.replaceStore(func(node *harness.Process) { node.Restore(backup) })
}

func newStore(s *scene) error {
	return s.replaceStore(func(node *harness.Process) { harness.Wipe(node) })
}

// replaceStore replaces the data of the node while the client is disconnected, and writes until the old
// revisions exist again.
func (s *scene) replaceStore(replace func(node *harness.Process)) error {
	d, p := s.connect()
	watch, view, start := s.follow(d)
	lock, _ := s.open(d, command{Op: "lock", Key: []byte(lockName), TTL: longTTL})
	p.setCut(true)
	replace(s.cluster.Nodes[0])
	s.cluster.Nodes[0].Start()
	s.cluster.AwaitPut("the restored store", s.admin, watched+"restored", nil)
	for revision := int64(0); revision < start+5; {
		revision = s.put(fmt.Sprint(watched, revision), "")
	}
	s.cluster.Fanouts[0].Restart() // It then has only the new store's events, whenever the client returns.
	p.setCut(false)
	if err := expect("the watch", watch.next(), "compacted"); err != nil {
		return err
	}
	return errors.Join(s.awaitView(d, view), expect("the lock", lock.next(), "lock_lost"))
}

func revokedRights(s *scene) error {
	s.admin = s.cluster.EnableUsers(slices.Concat(
		[]*client.AuthChange{client.AddRole("app"), client.GrantSpan("app", client.MayReadWrite, client.Prefix(watched))},
		harness.User("app", "p@ss, word", "app"),
	)...)
	wrong := startDriver(s.t, s.library).do(command{Op: "connect", Servers: withLogin(s.cluster.URLs[0], "app:wrong"), Timeout: longTTL})
	d := s.connectTo(command{Servers: withLogin(s.cluster.URLs[0], "app:p%40ss%2C%20word")})
	watch, _, _ := s.follow(d)
	must.OK(s.t, must.Err(s.admin.ChangeUsers(s.ctx, client.RevokeRole("app", "app"))))
	s.put(watched+"secret", "")
	return errors.Join(
		expect("a wrong password", wrong, "login_failed"),
		expect("the watch", watch.next(), "permission_denied"),
		expect("a put", d.do(command{Op: "put", Key: []byte(watched + "k")}), "permission_denied"),
		expect("a lock", d.do(command{Op: "lock", Key: []byte(lockName), TTL: longTTL}), "permission_denied"),
	)
}

// colonPrefix checks that a watch of a prefix without a slash does not keep downloading other keys.
func colonPrefix(s *scene) error {
	const rounds, valueBytes = 10, 300_000
	d, p := s.connect()
	watch, _ := s.open(d, command{Op: "watch", Key: []byte("flags:"), Revision: s.put("/start", "")})
	for range rounds {
		s.put("session:1", strings.Repeat("x", valueBytes))
		if revision, r := s.put("flags:dark", ""), watch.next(); r.Revision != revision {
			return fmt.Errorf("the watch delivers revision %d, want %d: %s", r.Revision, revision, r.Message)
		}
	}
	if received := p.relays[0].Bytes(relay.Down); received > rounds*valueBytes/2 {
		return fmt.Errorf("the client has received %d bytes for %d empty values", received, rounds)
	}
	return nil
}

// watchLimit checks that the newest watches above the user's limit fail, also after it is lowered, and no others.
func watchLimit(s *scene) error {
	limit := func(watches int64) *client.AuthChange {
		return client.SetLimits("app", &client.Limits{Watches: watches})
	}
	s.admin = s.cluster.EnableUsers(slices.Concat(
		[]*client.AuthChange{client.AddRole("app"), client.GrantSpan("app", client.MayReadWrite, client.Prefix("/"))},
		harness.User("app", "password", "app"),
	)...)
	must.OK(s.t, must.Err(s.admin.ChangeUsers(s.ctx, limit(2))))
	d := s.connectTo(command{Servers: withLogin(s.cluster.URLs[0], "app:password")})
	start := s.put("/start", "")
	first, _ := s.open(d, command{Op: "watch", Key: []byte(watched), Revision: start})
	second, _ := s.open(d, command{Op: "watch", Key: []byte("/second/"), Revision: start})
	third := d.send(command{Op: "watch", Key: []byte("/third/"), Revision: start})
	_, refusal := changesUpTo(third, start) // It opens first if a stalled node has not told the limit in time.
	must.OK(s.t, must.Err(s.admin.ChangeUsers(s.ctx, limit(1))))
	ended := second.next()
	s.put(watched+"k", "")
	return errors.Join(
		expect("the third watch", refusal, "overloaded"),
		expect("the second watch", ended, "overloaded"),
		expect("the first watch", first.next(), ""),
	)
}

func withLogin(url, login string) string { return strings.Replace(url, "//", "//"+login+"@", 1) }
