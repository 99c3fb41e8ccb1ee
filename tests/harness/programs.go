package harness

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/waittest"
)

// Command prepares one of the programs in Bin. It is killed when the test ends or hangs.
func Command(t testing.TB, program string, args ...string) *exec.Cmd {
	return exec.CommandContext(waittest.Context(t), filepath.Join(bin, program), args...)
}

// Run runs one of the programs in Bin, as Output does.
func Run(t testing.TB, program string, args ...string) string {
	t.Helper()
	return Output(t, Command(t, program, args...))
}

// Output runs a command and returns its standard output. The test fails if the command does.
func Output(t testing.TB, cmd *exec.Cmd) string {
	t.Helper()
	var stderr strings.Builder
	cmd.Stderr = &stderr
	cmd.WaitDelay = time.Minute // a killed command can leave children that hold its output open
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", cmd, err, out, &stderr)
	}
	return string(out)
}

var natsServerBuild sync.Mutex

// NATSServer returns the path of the stock nats-server, in the version of go.mod. It builds the
// program unless KVORUM_TEST_NATS_SERVER names it or Bin has it.
func NATSServer(t testing.TB) string {
	t.Helper()
	if path := os.Getenv("KVORUM_TEST_NATS_SERVER"); path != "" {
		return path
	}
	natsServerBuild.Lock()
	defer natsServerBuild.Unlock()
	path := filepath.Join(bin, "nats-server")
	if _, err := os.Stat(path); err == nil {
		return path
	}
	if os.Getenv("KVORUM_BIN") != "" { // that folder is not the test's
		path = filepath.Join(t.TempDir(), "nats-server")
	}
	Output(t, Go("build", "-ldflags=-w", "-o", path, "github.com/nats-io/nats-server/v2"))
	return path
}

// CompileC returns the path of a program that uses the NATS client for C. It skips the test without
// gcc and that library.
func CompileC(t testing.TB, source string) string {
	t.Helper()
	probe := exec.Command("gcc", "-std=c23", "-x", "c", "-o", filepath.Join(t.TempDir(), "probe"), "-", "-lnats")
	probe.Stdin = strings.NewReader("#include <nats/nats.h>\nint main(void) { nats_Close(); return 0; }\n")
	if out, err := probe.CombinedOutput(); err != nil {
		t.Skipf("SKIPPED: no test in C without GCC 16 and libnats-dev: %v\n%s", err, out)
	}
	program := filepath.Join(t.TempDir(), "program")
	Output(t, exec.Command("gcc", "-std=c23", "-O1", "-Wall", "-Wextra", "-Werror", "-o", program, source, "-lnats"))
	return program
}
