package conformance

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/check"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

const (
	// longTTL is the TTL of a lease that must not expire during a scenario, however busy the machine is.
	longTTL = 600
	// shortTTL is that of a lease that a scenario lets expire. It may also expire earlier.
	shortTTL            = 3
	concurrentScenarios = 3
	pollInterval        = 20 * time.Millisecond
)

// scenario tests one library on a node of its own. It returns what the library did wrong. If its setup
// fails, it fails the test instead, so that such a failure does not count as finding a planted mistake.
type scenario func(*scene) error

var scenarios = map[string]scenario{
	"keys":           keysAndValues,
	"errors":         errorKinds,
	"lost reply":     lostReply,
	"unknown write":  unknownWrite,
	"lost events":    lostEvents,
	"large revision": largeRevision,
	"during a purge": watchDuringPurge,
	"compaction":     compaction,
	"restore":        restore,
	"new store":      newStore,
	"revoked rights": revokedRights,
	"colon prefix":   colonPrefix,
	"watch limit":    watchLimit,
	"view in outage": viewInOutage,
	"refused cache":  refusedCacheFile,
	"view age":       viewAge,
	"try lock":       tryLock,
	"semaphore":      semaphoreName,
	"deleted key":    deletedKey,
	"revoked lease":  revokedLease,
	"unaware holder": unawareHolder,
	"waiter timeout": waiterTimeout,
	"paused holder":  pausedHolder,
	"cut off holder": cutOffHolder,
	"hung node":      hungNode,
	"blocked":        blockedApplication,
	"fork":           forkedChild,
	"token expiry":   tokenExpiry,
	"hub":            behindHub,
}

func TestScenarios(t *testing.T) {
	t.Parallel()
	for _, l := range libraries() {
		t.Run(l.name, func(t *testing.T) {
			l.require(t)
			t.Parallel()
			runScenarios(t, l, l.scenarios(), concurrentScenarios)
		})
	}
}

// runScenarios runs more scenarios at once than -parallel allows, because they mostly wait.
func runScenarios(t *testing.T, l library, selected map[string]scenario, concurrent int) {
	slots := make(chan struct{}, concurrent)
	var running sync.WaitGroup
	defer running.Wait()
	for name, run := range selected {
		if !l.threaded && (name == "blocked" || name == "fork") {
			continue
		}
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			t.Run(name, func(t *testing.T) { must.OK(t, run(newScene(t, l))) })
		})
	}
}

// scene is a cluster, with a client of the test's own.
type scene struct {
	t       *testing.T
	ctx     context.Context
	library library
	cluster *harness.Cluster
	admin   *client.Client
	// patience is how long a library may take to notice something. It is minutes, except for a
	// planted mistake that is known never to notice.
	patience time.Duration
}

func newScene(t *testing.T, l library) *scene {
	c := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1, Doors: true, OwnUsers: true})
	return &scene{t: t, ctx: waittest.Context(t), library: l, cluster: c, admin: c.Client(), patience: waittest.Timeout}
}

// connect starts a driver behind a proxy.
func (s *scene) connect() (*driver, *proxy) {
	s.t.Helper()
	p := startProxy(s.t, s.cluster.URLs)
	return s.connectTo(command{Servers: strings.Join(p.urls, ",")}), p
}

func (s *scene) connectTo(cmd command) *driver {
	s.t.Helper()
	d := startDriver(s.t, s.library)
	cmd.Op = "connect"
	if !cmd.DefaultTimeout {
		cmd.Timeout = cmp.Or(cmd.Timeout, waittest.Timeout.Seconds())
	}
	waittest.Until(s.t, "the driver to connect", func() bool {
		r := d.do(cmd)
		return !r.temporary() && s.ok(r).Done
	})
	return d
}

// ok fails the test if a step of the setup has failed.
func (s *scene) ok(r reply) reply {
	s.t.Helper()
	if r.Error != "" {
		s.t.Fatalf("%s: %s: %s", s.library.name, r.Error, r.Message)
	}
	return r
}

// open starts a watch, a view, a lock or a lease, and returns it with its first reply.
func (s *scene) open(d *driver, cmd command) (*call, reply) {
	s.t.Helper()
	c := d.send(cmd)
	return c, s.ok(c.next())
}

func (s *scene) put(key, value string) int64 {
	s.t.Helper()
	result, err := s.admin.Put(s.ctx, key, []byte(value))
	must.OK(s.t, err)
	return result.Revision
}

func (s *scene) list(prefix string) []client.KeyValue {
	s.t.Helper()
	result, err := s.admin.Range(s.ctx, client.Prefix(prefix))
	must.OK(s.t, err)
	return result.KVs
}

func (s *scene) awaitKeys(prefix string, count int) {
	s.t.Helper()
	waittest.Until(s.t, fmt.Sprintf("%d keys below %s", count, prefix), func() bool { return len(s.list(prefix)) == count })
}

// history returns all events of the store.
func (s *scene) history() check.History {
	s.t.Helper()
	var h check.History
	for event, err := range s.admin.History(s.ctx, client.All(), 1) {
		must.OK(s.t, err)
		e := event.Proto()
		e.Last = true
		if e.Sub > 0 {
			h.Events[len(h.Events)-1].Last = false
		}
		h.Events = append(h.Events, e)
	}
	s.keep("events", h.Events)
	return h
}

// keep writes a history to the test's artifacts if the test fails.
func (s *scene) keep(name string, history any) {
	file := filepath.Join(s.t.ArtifactDir(), name+".json")
	s.t.Cleanup(func() {
		if _, err := os.Stat(file); s.t.Failed() && err != nil { // the cleanup of the newest history runs first
			encoded, err := json.MarshalIndent(history, "", " ")
			must.OK(s.t, errors.Join(err, os.WriteFile(file, encoded, 0o600)))
		}
	})
}

// expect returns an error unless a reply has the given error, or none for "".
func expect(what string, r reply, kind string) error {
	if r.Error != kind {
		return fmt.Errorf("%s: the error is %q (%s), want %q", what, r.Error, r.Message, kind)
	}
	return nil
}

// recordedWatch converts the changes of a prefix for the checker. The packages do not show an event's
// place in its revision, so that is taken from the history. Their order is still checked.
func recordedWatch(h check.History, name, prefix string, after int64, changes []reply) check.Watch {
	subs := map[string]*kvpb.Event{}
	for _, e := range h.Events {
		subs[fmt.Sprintf("%d %s", e.Kv.ModRevision, e.Kv.Key)] = e
	}
	w := check.Watch{Name: name, Key: []byte(prefix), End: []byte(strings.TrimSuffix(prefix, "/") + "0"), Since: new(api.End(after))}
	for _, change := range changes {
		step := check.Step{Revision: change.Revision, Through: api.End(change.Revision)}
		for _, e := range change.Entries {
			event := &kvpb.Event{Kv: e.proto(), Sub: subs[fmt.Sprintf("%d %s", e.ModRevision, e.Key)].GetSub()}
			if e.Deleted {
				event.Type = kvpb.Event_DELETE
			}
			step.Events = append(step.Events, event)
		}
		w.Steps = append(w.Steps, step)
	}
	return w
}

// changesUpTo collects a watch's changes up to a revision. It returns the last reply if that is an error.
func changesUpTo(watch *call, revision int64) (changes []reply, failure reply) {
	for {
		r := watch.next()
		if r.Done {
			r.Error = cmp.Or(r.Error, "ended silently")
			return changes, r
		}
		changes = append(changes, r)
		if r.Revision >= revision {
			return changes, reply{}
		}
	}
}

// recordedHold converts the last reply of a lock for the checker.
func recordedHold(client int, name string, r reply) check.Hold {
	return check.Hold{Client: client, Name: name, Fence: r.Fence, From: r.From * 1000, Until: r.Until * 1000}
}
