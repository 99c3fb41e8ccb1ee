package dev

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/kvorum/kvorum/internal/system/process"
)

// child is one process of the cluster, with a log and a pid file in the data
// folder.
type child struct {
	name    string
	node    bool // a storage node, else a fan-out replica
	leaving bool // ends when the cluster has removed it
	dir     string
	argv    []string

	process process.Process
	log     logRelay
	ended   bool // owned by cluster.run
}

// start starts the process and sends the child to exits when it has ended. The
// log of the run before is kept as .log.old.
func (c *child) start(exits chan<- *child) error {
	p := &c.process
	p.Path, p.Args, p.LogFile, p.DeathSignal = c.argv[0], c.argv[1:], c.logFile(), syscall.SIGTERM
	p.Exited = func(*os.ProcessState) { exits <- c }
	p.Launch = func(cmd *exec.Cmd) error {
		cmd.SysProcAttr.Setpgid = true // dev passes on a terminal's signals itself
		return cmd.Start()
	}
	_ = os.Rename(p.LogFile, p.LogFile+".old") // there is none the first time
	c.log = logRelay{Name: c.name, Path: p.LogFile}
	if err := p.Start(); err != nil {
		return err
	}
	return os.WriteFile(c.pidFile(), []byte(strconv.Itoa(c.process.Pid())+"\n"), 0o600)
}

func (c *child) logFile() string { return filepath.Join(c.dir, c.name+".log") }
func (c *child) pidFile() string { return filepath.Join(c.dir, c.name+".pid") }

// running reports whether the child was started and has not ended.
func (c *child) running() bool { return c.process.Pid() != 0 && !c.ended }

// outcome is how an ended child ended.
func (c *child) outcome() string { return c.process.State().String() }

// lastWords are the last lines of the child's log.
func (c *child) lastWords() string {
	raw, _ := os.ReadFile(c.logFile()) // an unreadable log has no lines
	return process.Tail(string(raw), 8)
}
