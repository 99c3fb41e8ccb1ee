package harness

import (
	"os"
	"syscall"
	"time"
)

// saveCoverage lets the process exit by itself under "make cover", because a killed one writes no counters.
func (p *Process) saveCoverage() {
	if os.Getenv("KVORUM_TEST_COVER") != "" && p.child.Signal(syscall.SIGTERM) == nil {
		_ = p.child.Signal(syscall.SIGCONT) // it may have exited
		p.child.Wait(30 * time.Second)
	}
}
