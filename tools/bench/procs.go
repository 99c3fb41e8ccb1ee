package main

import (
	"context"
	"fmt"
	"path/filepath"
	"syscall"
	"time"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/internal/system/process"
)

// proc is one server process.
type proc struct {
	process.Process
	name string
	// stateless: it is no storage node, but a fan-out or a gateway.
	stateless bool
}

// group is the servers of one system.
type group struct{ procs []*proc }

func (g *group) add(dir, name string, argv ...string) *proc {
	p := &proc{name: name, Process: process.Process{Path: argv[0], Args: argv[1:], LogFile: filepath.Join(dir, name+".log")}}
	g.procs = append(g.procs, p)
	return p
}

// swap waits for the end of a removed server, and puts the one that was added last in its place.
func (g *group) swap(i int) error {
	if !g.procs[i].Wait(endTimeout) {
		return fmt.Errorf("%s was removed and runs", g.procs[i].name)
	}
	last := len(g.procs) - 1
	g.procs[i], g.procs = g.procs[last], g.procs[:last]
	return nil
}

func (g *group) all() *group { return g }

// nodes is the group without those that store nothing.
func (g *group) nodes() *group {
	nodes := &group{}
	for _, p := range g.procs {
		if !p.stateless {
			nodes.procs = append(nodes.procs, p)
		}
	}
	return nodes
}

func (g *group) start() error {
	for _, p := range g.procs {
		if err := p.Start(); err != nil {
			return err
		}
	}
	return nil
}

// kill ends all with SIGKILL and waits for that.
func (g *group) kill() {
	for _, p := range g.procs {
		_ = p.Signal(syscall.SIGKILL)
	}
	for _, p := range g.procs {
		p.Wait(time.Minute)
	}
}

// poll calls ok until it says so, for a while.
func poll(d time.Duration, what string, ok func() bool) error {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	if !wait.Poll(ctx, 10*time.Millisecond, ok) {
		return fmt.Errorf("waited %v for %s", d, what)
	}
	return nil
}
