//go:build linux

package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/kvorum/kvorum/internal/system/process"
)

// member is a member of the cluster, which may be down.
type member interface {
	Name() string
	// Start starts it unless it runs.
	Start() error
	// Kill ends it as kill -9 does and waits for that.
	Kill()
	// Terminate asks it to stop in order, and kills it where it takes longer
	// than patience. It reports whether it stopped with success.
	Terminate(patience time.Duration) bool
	// Pause stops it where it is; Continue lets it go on.
	Pause()
	Continue()
	// Log is what it has printed.
	Log() string
}

// child is a member that is a process of this machine.
type child struct {
	process.Process
	name string
	env  []string

	mu     sync.Mutex
	wanted bool // to run
}

// newChild calls ended when the process exits although it should run.
func newChild(name, log string, launch func(*exec.Cmd) error, ended func(p *child, how string)) *child {
	p := &child{name: name}
	p.LogFile = log
	p.Launch = func(cmd *exec.Cmd) error {
		cmd.Env = append(append(os.Environ(), "GOMEMLIMIT="), p.env...) // they have a limit of their own
		return launch(cmd)
	}
	p.Exited = func(state *os.ProcessState) {
		if p.down() {
			ended(p, state.String())
		}
	}
	return p
}

func (p *child) Name() string { return p.name }

func (p *child) Start() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.wanted = true
	if err := p.Process.Start(); err != nil {
		return fmt.Errorf("starting %s: %w", p.name, err)
	}
	return nil
}

// down reports whether it should run and does not.
func (p *child) down() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.wanted && !p.Running()
}

func (p *child) Kill() {
	p.letGo()
	p.Process.Kill()
}

func (p *child) Terminate(patience time.Duration) bool {
	p.letGo()
	return p.Signal(syscall.SIGTERM) != nil || p.ends(patience) && p.State().Success()
}

// letGo says that it need not run any more: it may end by itself.
func (p *child) letGo() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.wanted = false
}

// ends reports whether it ends by itself, and kills it where that takes longer than
// patience.
func (p *child) ends(patience time.Duration) bool {
	defer p.Kill()
	return p.Wait(patience)
}

func (p *child) Pause()    { _ = p.Signal(syscall.SIGSTOP) } // it may be down
func (p *child) Continue() { _ = p.Signal(syscall.SIGCONT) }

// tail is the last thing that a member printed.
func tail(m member) string { return process.Tail(m.Log(), 1) }

// crashReport is the report of a data race or a panic in a member's log, or else its tail. CI
// keeps no logs, and the last line of such a report says nothing.
func crashReport(m member) string {
	const maxBytes = 4 << 10
	log := m.Log()
	for _, marker := range []string{"WARNING: DATA RACE", "\npanic: ", "\nfatal error: "} {
		if i := strings.LastIndex(log, marker); i >= 0 {
			return log[i:min(len(log), i+maxBytes)]
		}
	}
	return tail(m)
}
