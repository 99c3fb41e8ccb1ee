// Package procs runs groups of server processes, waits for them, and reads from Linux what
// they use: CPU time, memory, disk writes and context switches.
package procs

import (
	"fmt"
	"path/filepath"
	"syscall"
	"time"

	"github.com/kvorum/kvorum/internal/system/process"
)

// Proc is one server process.
type Proc struct {
	process.Process
	Name string
	// Stateless: it is no storage node, but a fan-out or a gateway.
	Stateless bool
	// Metrics is the URL of the metrics of a node that has those of an etcd member.
	Metrics string
}

// Group is the servers of one system.
type Group struct{ Procs []*Proc }

func (g *Group) Add(dir, name string, argv ...string) *Proc {
	p := &Proc{Name: name, Path: argv[0], Args: argv[1:], LogFile: filepath.Join(dir, name+".log")}
	g.Procs = append(g.Procs, p)
	return p
}

// Swap waits for the end of a removed server, and puts the one that was added last in its place.
func (g *Group) Swap(i int) error {
	if !g.Procs[i].Wait(endTimeout) {
		return fmt.Errorf("%s was removed and runs", g.Procs[i].Name)
	}
	last := len(g.Procs) - 1
	g.Procs[i], g.Procs = g.Procs[last], g.Procs[:last]
	return nil
}

func (g *Group) All() *Group { return g }

// Nodes is the group without those that store nothing.
func (g *Group) Nodes() *Group {
	nodes := &Group{}
	for _, p := range g.Procs {
		if !p.Stateless {
			nodes.Procs = append(nodes.Procs, p)
		}
	}
	return nodes
}

func (g *Group) Start() error {
	for _, p := range g.Procs {
		if err := p.Start(); err != nil {
			return err
		}
	}
	return nil
}

// Kill ends all with SIGKILL and waits for that.
func (g *Group) Kill() {
	for _, p := range g.Procs {
		_ = p.Signal(syscall.SIGKILL)
	}
	for _, p := range g.Procs {
		p.Wait(time.Minute)
	}
}

// endTimeout bounds how long a server may run after it was removed.
const endTimeout = 30 * time.Second
