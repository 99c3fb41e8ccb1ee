//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/network"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// What a kind of fault needs.
const (
	needsNetwork = 1 << iota // members with networks of their own
	needsPower               // disks that can fail
	needsStack               // containers
	needsFiles               // the files and processes of the members
	needsHub                 // --hub
	needsUsers               // authentication
	needsRelay               // networks whose packets can be delayed
)

// kind is a kind of fault.
type kind struct {
	name  string
	needs int
	// alone: it breaks what the other members must make up for, so that no
	// other fault may come beside it.
	alone bool
	// strike injects it and returns when it has lasted; what is still broken
	// then is healed by the caller. An error fails the run.
	strike func(f *fault) error
}

// fault is one fault that is injected.
type fault struct {
	ctx  context.Context
	c    *cluster
	rng  *rand.Rand
	any  []kind // what can be combined
	note func(format string, args ...any)
	// accompanied: other faults come at the same time.
	accompanied bool
}

// kinds are all kinds of faults.
var kinds = append([]kind{
	{name: "kill-leader", strike: func(f *fault) error { return f.kill(f.leader()) }},
	{name: "kill-follower", strike: func(f *fault) error { return f.kill(f.follower()) }},
	{name: "kill-all", strike: (*fault).killAll},
	{name: "stop-leader", strike: func(f *fault) error { return f.restart(f.leader()) }},
	{name: "stop-follower", strike: func(f *fault) error { return f.restart(f.follower()) }},
	{name: "move-leader", strike: (*fault).moveLeader},
	{name: "pause-leader", strike: func(f *fault) error { return f.pause(f.leader()) }},
	{name: "pause-follower", strike: func(f *fault) error { return f.pause(f.follower()) }},
	{name: "kill-fanout", strike: (*fault).killFanout},
	{name: "pause-fanout", strike: func(f *fault) error { return f.pause(pick(f, f.c.fanouts)) }},
	{name: "kill-gateway", needs: needsFiles, strike: func(f *fault) error { return f.kill(pick(f, f.c.gateways)) }},
	{name: "kill-gateways", needs: needsFiles, strike: func(f *fault) error { return f.kill(f.c.gateways...) }},
	{name: "stop-gateway", needs: needsFiles, strike: func(f *fault) error { return f.restart(pick(f, f.c.gateways)) }},
	{name: "pause-gateway", needs: needsFiles, strike: func(f *fault) error { return f.pause(pick(f, f.c.gateways)) }},
	{name: "kill-backup", alone: true, strike: func(f *fault) error { return f.kill(f.c.backup, f.c.bucketBackup) }},
	{name: "kill-hub", needs: needsHub, strike: func(f *fault) error { return f.kill(pick(f, f.c.hub.servers)) }},
	{name: "kill-all-hubs", needs: needsHub, strike: func(f *fault) error { return f.kill(f.c.hub.servers...) }},
	{name: "pause-hub", needs: needsHub, strike: func(f *fault) error { return f.pause(pick(f, f.c.hub.servers)) }},
	{name: "isolate-leader", needs: needsNetwork, strike: func(f *fault) error { return f.isolate(f.leader()) }},
	{name: "isolate-follower", needs: needsNetwork, strike: func(f *fault) error { return f.isolate(f.follower()) }},
	{name: "deaf-leader", needs: needsNetwork, strike: (*fault).deaf},
	{name: "mute-leader", needs: needsNetwork, strike: (*fault).mute},
	{name: "cut-peers", needs: needsNetwork, strike: func(f *fault) error { return f.cutBus(peerPort) }},
	{name: "cut-routes", needs: needsNetwork, strike: func(f *fault) error { return f.cutBus(routePort) }},
	{name: "cut-link", needs: needsNetwork, strike: (*fault).cutLink},
	{name: "cut-clients", needs: needsNetwork, strike: (*fault).cutClients},
	{name: "cut-fanouts", needs: needsNetwork, strike: (*fault).cutFanouts},
	{name: "lose-batches", needs: needsNetwork, alone: true, strike: (*fault).loseBatches},
	{name: "disconnect-leader", needs: needsStack, strike: func(f *fault) error { return f.disconnect(f.leader()) }},
	{name: "disconnect-follower", needs: needsStack, strike: func(f *fault) error { return f.disconnect(f.follower()) }},
	{name: "slow-disk", needs: needsPower, strike: (*fault).slowDisk},
	{name: "hung-disk", needs: needsPower, strike: (*fault).hungDisk},
	{name: "full-disk", needs: needsPower, alone: true, strike: (*fault).fullDisk},
	{name: "failing-disk", needs: needsPower, alone: true, strike: (*fault).failingDisk},
	{name: "power-one", needs: needsPower, strike: func(f *fault) error { return f.powerCut(f.anyNode()) }},
	{name: "power-all", needs: needsPower, strike: func(f *fault) error { return f.powerCut(f.c.present()...) }},
	{name: "flip-state", needs: needsFiles, alone: true, strike: func(f *fault) error { return f.flip("state-", false) }},
	{name: "flip-log", needs: needsFiles, alone: true, strike: func(f *fault) error { return f.flip("log", false) }},
	{name: "flip-running", needs: needsPower, alone: true, strike: func(f *fault) error { return f.flip("state-", true) }},
	{name: "lost-disk", needs: needsFiles, alone: true, strike: (*fault).loseDisk},
	{name: "snapshot", needs: needsFiles, alone: true, strike: (*fault).snapshot},
	{name: "replace-follower", needs: needsFiles, alone: true, strike: func(f *fault) error { return f.replace(f.follower()) }},
	{name: "replace-leader", needs: needsFiles, alone: true, strike: func(f *fault) error { return f.replace(f.leader()) }},
	{name: "replace-all", needs: needsFiles, alone: true, strike: (*fault).replaceAll},
	{name: "noisy-flood", needs: needsFiles, alone: true, strike: misbehave((*noisy).flood)},
	{name: "noisy-large", needs: needsFiles, alone: true, strike: misbehave((*noisy).putLarge)},
	{name: "noisy-burst", needs: needsFiles, alone: true, strike: misbehave((*noisy).burst)},
	{name: "noisy-polls", needs: needsFiles, alone: true, strike: misbehave((*noisy).abandonPolls)},
	{name: "noisy-leak", needs: needsFiles, alone: true, strike: misbehave((*noisy).leak)},
	{name: "noisy-quota", needs: needsFiles, alone: true, strike: misbehave((*noisy).exceedQuota)},
	{name: "large-results", needs: needsFiles, alone: true, strike: (*fault).largeResults},
	{name: "late-write", needs: needsFiles, alone: true, strike: (*fault).lateWrite},
	{name: "twin", needs: needsFiles, alone: true, strike: (*fault).twin},
	{name: "old-password", needs: needsNetwork | needsPower | needsUsers, alone: true, strike: (*fault).oldPassword},
	{name: "combined", alone: true, strike: (*fault).combined},
}, slowKinds()...)

// hold lets a fault last for a drawn time.
func (f *fault) hold(least, most time.Duration) {
	wait.Sleep(f.ctx, least+time.Duration(f.rng.Int64N(int64(most-least))))
}

// leader is the node that leads, or any where none does.
func (f *fault) leader() *node {
	ctx, cancel := context.WithTimeout(f.ctx, 10*time.Second)
	defer cancel()
	n := f.c.leader(ctx)
	if n == nil {
		n = f.anyNode()
	}
	f.note("%s", n.Name())
	return n
}

func (f *fault) follower() *node {
	ctx, cancel := context.WithTimeout(f.ctx, 10*time.Second)
	defer cancel()
	leader := f.c.leader(ctx)
	for {
		if n := f.anyNode(); n != leader {
			f.note("%s", n.Name())
			return n
		}
	}
}

func (f *fault) anyNode() *node {
	nodes := f.c.present()
	return nodes[f.rng.IntN(len(nodes))]
}

// pick draws a member, and notes its name.
func pick[M member](f *fault, members []M) M {
	p := members[f.rng.IntN(len(members))]
	f.note("%s", p.Name())
	return p
}

// kill kills members, and starts them again after a while.
func (f *fault) kill(members ...member) (err error) {
	for _, p := range members {
		p.Kill()
	}
	f.hold(0, 4*time.Second)
	for _, p := range members {
		err = errors.Join(err, p.Start())
	}
	return err
}

func (f *fault) killAll() error {
	for _, n := range f.c.present() {
		n.Kill()
	}
	for _, n := range f.c.present() {
		f.hold(0, 300*time.Millisecond)
		if err := n.Start(); err != nil {
			return err
		}
	}
	return nil
}

// stopPatienceOfNode is how long a node may take to stop in order.
const stopPatienceOfNode = 20 * time.Second

// restart stops a member in order. Only other faults at the same time excuse a failure to do so.
func (f *fault) restart(n member) error {
	if !f.accompanied && !n.Terminate(healPatience) {
		return fmt.Errorf("%s did not stop in order: %s", n.Name(), tail(n))
	} else if f.accompanied && !n.Terminate(stopPatienceOfNode) {
		f.note("%s did not stop in order", n.Name())
	}
	f.hold(0, 2*time.Second)
	return n.Start()
}

// handovers is how often move-leader moves the leader.
const handovers = 4

// moveLeader asks for one handover after the other. A leader may refuse, for example if the follower is behind.
func (f *fault) moveLeader() error {
	for range handovers {
		ctx, cancel := context.WithTimeout(f.ctx, requestPatience)
		err := f.c.admin.MoveLeader(ctx, f.follower().Name())
		cancel()
		if err != nil {
			f.note("not moved: %v", err)
		}
		f.hold(100*time.Millisecond, time.Second)
	}
	return nil
}

// pause stops a process for a while, long enough for the others to go on without
// it.
func (f *fault) pause(p member) error {
	p.Pause()
	f.hold(time.Second, 10*time.Second)
	p.Continue()
	f.hold(500*time.Millisecond, time.Second)
	return nil
}

func (f *fault) killFanout() error {
	p := pick(f, f.c.fanouts)
	p.Kill()
	f.hold(500*time.Millisecond, 4*time.Second)
	return p.Start()
}

// combined lets two or three faults come at once. Those that the majority has to
// make up for are not among them.
func (f *fault) combined() error {
	count := 2 + f.rng.IntN(2)
	done := make(chan error, count)
	for range count {
		k := f.any[f.rng.IntN(len(f.any))]
		one := &fault{accompanied: true, ctx: f.ctx, c: f.c, rng: rand.New(rand.NewPCG(f.rng.Uint64(), 0)),
			note: func(format string, args ...any) { f.note(k.name+" "+format, args...) }}
		f.note("%s", k.name)
		go func() { done <- k.strike(one) }()
	}
	var first error
	for range count {
		if err := <-done; first == nil {
			first = err
		}
	}
	return first
}

// can reports whether a kind of fault is possible here.
func (c *cluster) can(k kind) bool {
	_, plain := c.present()[0].disk.(plainDisk)
	able := map[int]bool{needsNetwork: c.net != nil, needsPower: !plain, needsStack: c.stack != nil, needsFiles: c.stack == nil, needsHub: c.hub != nil}
	able[needsUsers] = c.login != nil
	able[needsRelay] = c.net != nil && network.CanShape()
	for need, met := range able {
		if k.needs&need != 0 && !met {
			return false
		}
	}
	return true
}

// heal ends everything that faults have broken, and starts what is down.
func (c *cluster) heal() error {
	if c.net != nil {
		if err := c.net.Heal(); err != nil {
			return err
		}
	}
	for _, n := range c.present() {
		n.disk.release()
	}
	for _, p := range c.members() {
		p.Continue()
		if err := p.Start(); err != nil {
			return err
		}
	}
	return nil
}
