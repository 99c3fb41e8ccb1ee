package conformance

import (
	"cmp"
	"errors"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// The roles of the contenders, in the order in which they join the queue.
const (
	theHolder     = "the holder"
	firstStandby  = "the first standby"
	secondStandby = "the second standby"
	newcomer      = "the newcomer"
)

const (
	lasting  = longTTL * time.Second
	expiring = 6 * time.Second // the cases wait for it, and a busy machine must renew within it
)

// TestStandbys runs a holder and two standbys through each fault, and says who must run afterwards. All kinds of
// contenders go through a case together, each kind with a lock of its own, so they share its node and its waits.
func TestStandbys(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	var kinds []contenderKind
	for _, kind := range contenderKinds() {
		if kind.missing == "" {
			kinds = append(kinds, kind)
		} else {
			t.Run(kind.name, func(t *testing.T) { t.Skip("SKIPPED: " + kind.missing) })
		}
	}
	for _, c := range []struct {
		name          string
		ttls          [3]time.Duration // of the holder and the two standbys
		authenticated bool
		run           func(*stage)
	}{
		{name: "two restores of one backup", ttls: [3]time.Duration{expiring, expiring, expiring}, run: twoRestores},
		{name: "an outage", ttls: [3]time.Duration{expiring, expiring, expiring}, run: longOutage},
		{name: "a changed password", ttls: [3]time.Duration{expiring, expiring, expiring}, authenticated: true, run: changedPassword},
		{name: "a paused standby", ttls: [3]time.Duration{lasting, expiring, lasting}, run: pausedStandby},
		{name: "the holder's lease is revoked", ttls: [3]time.Duration{lasting, lasting, lasting}, run: revokedHolder},
		{name: "a standby's lease is revoked", ttls: [3]time.Duration{lasting, lasting, lasting}, run: revokedStandby},
		{name: "authentication is enabled", ttls: [3]time.Duration{lasting, lasting, lasting}, run: enabledAuthentication},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			s := newStage(t, kinds)
			if c.authenticated {
				s.enableAuthentication()
			}
			s.start(theHolder, appPassword, c.ttls[0])
			s.mustRun(theHolder)
			s.start(firstStandby, appPassword, c.ttls[1])
			s.awaitQueues(2)
			s.start(secondStandby, appPassword, c.ttls[2])
			s.awaitQueues(3)
			c.run(s)
		})
	}
}

// twoRestores uses a backup that is older than all leases, so the restored store does not know the holder.
func twoRestores(s *stage) {
	for standbys := 2; standbys > 0; standbys-- {
		s.awaitQueues(1 + standbys)
		s.cluster.Nodes[0].Restore(s.backup)
		restored := time.Now()
		s.cluster.Nodes[0].Start()
		s.killHolders() // Nobody else can tell that they have stopped.
		s.mustRun(firstStandby, secondStandby)
		for _, g := range s.groups {
			if waited := g.since.Sub(restored); waited < expiring {
				s.t.Errorf("%s: %s ran %v after the restore, when the holder could still be working", g.name, g.holder.role, waited)
			}
		}
	}
}

// longOutage lasts until the holders have stopped. The standbys may lose their places, so either can be next.
func longOutage(s *stage) {
	s.cluster.Nodes[0].Kill()
	s.await("the holder to stop", func(g *group) bool { return g.holder.stopped() })
	s.killHolders()
	s.cluster.Nodes[0].Start()
	s.mustRun(firstStandby, secondStandby)
	s.retireHolders()
	s.mustRun(firstStandby, secondStandby)
}

func changedPassword(s *stage) {
	must.OK(s.t, must.Err(s.admin.ChangeUsers(waittest.Context(s.t), client.SetLogin(&client.Login{Name: "app", Password: "changed"}))))
	s.await("the holder to stop", func(g *group) bool { return g.holder.stopped() })
	for _, g := range s.groups {
		if !g.outlastsRefusals {
			s.mustFail(g, firstStandby)
			s.mustFail(g, secondStandby)
		}
	}
	s.start(newcomer, "changed", lasting)
	s.mustRun(newcomer)
}

// pausedStandby loses its place, and queues again behind the other.
func pausedStandby(s *stage) {
	func() {
		for _, g := range s.groups {
			defer g.contenders[firstStandby].pause(s.t)()
		}
		s.awaitQueues(2)
	}()
	s.awaitQueues(3)
	s.retireHolders()
	s.mustRun(secondStandby)
	s.retireHolders()
	s.mustRun(firstStandby)
}

func revokedHolder(s *stage) {
	for _, g := range s.groups {
		s.revoke(s.queue(g)[0].Lease)
	}
	s.await("the holder to stop", func(g *group) bool { return g.holder.stopped() })
	s.mustRun(firstStandby)
	s.retireHolders()
	s.mustRun(secondStandby)
}

// revokedStandby cancels the wait of a command. A library's loop queues again.
func revokedStandby(s *stage) {
	for _, g := range s.groups {
		s.revoke(s.queue(g)[1].Lease)
		if g.exits {
			s.mustFail(g, firstStandby)
		}
	}
	s.retireHolders()
	s.mustRun(secondStandby)
	s.groups = slices.DeleteFunc(s.groups, func(g *group) bool { return g.exits })
	s.retireHolders()
	s.mustRun(firstStandby)
}

// enabledAuthentication changes nothing for contenders that have credentials: they even keep their places.
func enabledAuthentication(s *stage) {
	s.enableAuthentication()
	s.retireHolders()
	s.mustRun(firstStandby)
	s.retireHolders()
	s.mustRun(secondStandby)
}

const appPassword = "secret"

// stage is the cluster of one case, with a group of contenders for each kind.
type stage struct {
	t       *testing.T
	cluster *harness.Cluster
	admin   *client.Client
	backup  string // from before the first contender
	groups  []*group
}

// group is the contenders for one lock.
type group struct {
	contenderKind
	contenders map[string]*contender // by role
	holder     *contender            // the last one that began to run
	fence      int64                 // of holder
	since      time.Time             // when the test saw holder begin
}

func newStage(t *testing.T, kinds []contenderKind) *stage {
	c := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1, OwnUsers: true})
	s := &stage{t: t, cluster: c, admin: c.Client(), backup: filepath.Join(t.TempDir(), "backup")}
	harness.Run(t, "kvorum", "snapshot", "save", "--server", c.URLs[0], s.backup)
	for _, kind := range kinds {
		s.groups = append(s.groups, &group{contenderKind: kind, contenders: map[string]*contender{}})
	}
	return s
}

func (s *stage) enableAuthentication() {
	s.admin = s.cluster.EnableUsers(slices.Concat(
		[]*client.AuthChange{client.AddRole("app"), client.GrantSpan("app", client.MayReadWrite, client.Prefix("/"))},
		harness.User("app", appPassword, "app"),
	)...)
}

// start starts a contender in each group.
func (s *stage) start(role, password string, ttl time.Duration) {
	servers := withLogin(s.cluster.URLs[0], "app:"+password)
	for _, g := range s.groups {
		g.contenders[role] = startContender(s.t, role, g.command(s.t, "/"+g.name, servers, ttl))
	}
}

// await polls all groups together, until done has been true for each.
func (s *stage) await(what string, done func(*group) bool) {
	s.t.Helper()
	pending := slices.Clone(s.groups)
	defer func() {
		for _, g := range pending {
			s.t.Logf("%s: still waiting for %s", g.name, what)
		}
	}()
	waittest.Until(s.t, what, func() bool {
		pending = slices.DeleteFunc(slices.Clone(pending), done)
		return len(pending) == 0
	})
}

// queue returns the keys of a group's contenders, the holder's first.
func (s *stage) queue(g *group) []client.KeyValue {
	result, err := s.admin.Range(waittest.Context(s.t), client.Prefix("/"+g.name+"/"))
	must.OK(s.t, err)
	return slices.SortedFunc(slices.Values(result.KVs), func(a, b client.KeyValue) int { return cmp.Compare(a.CreateRevision, b.CreateRevision) })
}

func (s *stage) awaitQueues(length int) {
	s.t.Helper()
	s.await("the length of the queue", func(g *group) bool { return len(s.queue(g)) == length })
}

// began reports whether a contender has begun to run since the last call. The test fails unless it has one of
// the roles, is the only one, and has a greater fence than all before it.
func (s *stage) began(g *group, roles ...string) (found bool) {
	s.t.Helper()
	for _, c := range g.contenders {
		for _, fence := range c.newFences() {
			if found || !slices.Contains(roles, c.role) {
				s.t.Fatalf("%s: %s runs, but only one of %q may", g.name, c.role, roles)
			}
			if fence <= g.fence {
				s.t.Fatalf("%s: %s has the fence %d after %d", g.name, c.role, fence, g.fence)
			}
			found = true
			g.holder, g.fence = c, fence
			g.since = time.Now()
		}
	}
	return found
}

// mustRun waits until, in each group, the contender with one of the roles runs.
func (s *stage) mustRun(roles ...string) {
	s.t.Helper()
	s.await("the next holder", func(g *group) bool {
		if !slices.ContainsFunc(roles, func(role string) bool { return g.contenders[role].Running() }) {
			s.t.Fatalf("%s: none of %q is left to run", g.name, roles)
		}
		return s.began(g, roles...)
	})
}

// mustFail waits until a contender has exited with 1, without having run.
func (s *stage) mustFail(g *group, role string) {
	s.t.Helper()
	if code := g.contenders[role].Wait(); code != 1 {
		s.t.Fatalf("%s: %s has exited with %d, want 1", g.name, role, code)
	}
	s.began(g)
}

// killHolders ends the holders' processes, after checking that nobody has run beside them.
func (s *stage) killHolders() {
	s.t.Helper()
	for _, g := range s.groups {
		s.began(g)
		g.holder.Kill()
	}
}

// retireHolders ends the holders, and frees their locks. They must have been working until then.
func (s *stage) retireHolders() {
	s.t.Helper()
	for _, g := range s.groups {
		s.began(g)
		if g.holder.stopped() {
			s.t.Fatalf("%s: %s has stopped by itself", g.name, g.holder.role)
		}
		lease := s.queue(g)[0].Lease
		g.holder.Stop(syscall.SIGTERM)
		s.revoke(lease) // the guides' programs do not handle the signal
	}
}

func (s *stage) revoke(lease int64) {
	s.t.Helper()
	if _, err := s.admin.RevokeLease(waittest.Context(s.t), lease); !errors.Is(err, client.ErrLeaseNotFound) {
		must.OK(s.t, err)
	}
}
