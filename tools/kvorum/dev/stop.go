package dev

import (
	"fmt"
	"log/slog"
	"os"
	"slices"
	"syscall"
	"time"
)

// stopGrace is how long the child processes have to shut down gracefully before they are killed.
const stopGrace = 10 * time.Second

// nodesLeft reports whether a storage node runs, whoever has started it.
func (c *cluster) nodesLeft() bool {
	if slices.ContainsFunc(c.children, func(ch *child) bool { return ch.node && ch.running() }) {
		return true
	}
	strays := c.strays()
	return slices.ContainsFunc(c.children, func(ch *child) bool { return ch.node && named(strays, ch.name) })
}

// started reports whether a process is one of the children.
func (c *cluster) started(pid int) bool {
	return slices.ContainsFunc(c.children, func(ch *child) bool { return ch.running() && ch.process.Pid() == pid })
}

// ended records that a child process has exited.
func (c *cluster) ended(ch *child) {
	ch.ended = true
	os.Remove(ch.pidFile())
}

// stop sends SIGTERM to all running children, and kills those that are still running after the grace period. It does not stop
// processes that the user has started, but lists them.
func (c *cluster) stop() {
	if strays := c.strays(); len(strays) > 0 {
		defer fmt.Fprintf(c.stderr, "kvorum dev: %s\n", describe(strays))
	}
	c.relayLogs()
	left := 0
	for _, ch := range c.children {
		if ch.running() {
			left++
			_ = ch.process.Signal(syscall.SIGTERM) // it may have ended by itself
		}
	}
	force := time.NewTimer(c.grace)
	defer force.Stop()
	for left > 0 {
		select {
		case ch := <-c.exits:
			ch.log.Copy(c.stderr, slog.LevelError) // only errors, because child processes that stop together log warnings about each other
			c.ended(ch)
			left--
		case <-force.C:
			for _, ch := range c.children {
				if ch.running() {
					fmt.Fprintf(c.stderr, "kvorum dev: %s did not stop within %v: killing it\n", ch.name, c.grace)
					_ = ch.process.Signal(syscall.SIGKILL) // it may have ended by itself
				}
			}
		}
	}
}
