package process

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestRestart(t *testing.T) {
	exits := make(chan string, 2)
	p := &Process{Path: "sh", Args: []string{"-c", "echo a; echo b >&2; exit 3"}, LogFile: filepath.Join(t.TempDir(), "log"),
		Exited: func(s *os.ProcessState) { exits <- s.String() }}
	p.Kill()
	if p.Running() || p.Signal(os.Interrupt) == nil || p.Start() != nil || <-exits != "exit status 3" || p.Running() {
		t.Fatalf("the first run ended with %v", p.State())
	}
	p.Path, p.Args = "sleep", []string{"600"}
	must.OK(t, p.Start())
	if pid := p.Pid(); p.Start() != nil || p.Pid() != pid || p.Wait(time.Millisecond) {
		t.Error("the second run was replaced, or has ended")
	}
	p.Kill()
	if !p.Wait(0) || <-exits != "signal: killed" || Tail(p.Log(), 1) != "b" {
		t.Errorf("the second run ended with %v, and the log is %q", p.State(), p.Log())
	}
}
