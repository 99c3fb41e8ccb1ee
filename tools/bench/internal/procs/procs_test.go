package procs

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

func TestProcessUsage(t *testing.T) {
	g := &Group{}
	dir := t.TempDir()
	node := g.Add(dir, "node", "sleep", "600")
	g.Add(dir, "fan-out", "sh", "-c", `x=$(head -c 3000000 /dev/zero | tr "\0" x); while :; do :; done`).Stateless = true
	if err := g.Start(); err != nil {
		t.Fatal(err)
	}
	defer g.Kill()
	busy := func() bool { u := g.Usage(); return u.CPUSeconds > 0.02 && u.Anonymous > 3e6 }
	if err := Poll(time.Minute, "CPU time and memory", busy); err != nil {
		t.Fatal(err)
	}
	all, nodes := g.Usage(), g.Nodes().Usage()
	if all.Anonymous == 0 || all.NodeAnonymous == 0 || all.NodeAnonymous > 2e6 || all.NodeResident != nodes.Resident || nodes.Resident >= all.Resident {
		t.Errorf("all %+v, nodes %+v", all, nodes)
	}
	if DriverCPU() <= 0 {
		t.Error("this program used no CPU")
	}
	_ = node.Signal(syscall.SIGKILL)
	if !node.Wait(time.Minute) || CPUOf(node.Pid()) != 0 {
		t.Error("a process that has ended has CPU time")
	}
}

func TestDiskBytes(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"a", "b"} {
		if err := os.WriteFile(filepath.Join(dir, name), make([]byte, 10_000), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if n := DiskBytes(dir); n < 20_000 || n > 100_000 {
		t.Errorf("%d bytes", n)
	}
}
