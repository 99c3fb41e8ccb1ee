package status

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

// onTerminal runs kvorum status on a terminal that is too wide to wrap anything.
func onTerminal(t *testing.T, args ...string) (text string, exitCode int) {
	t.Helper()
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skipf("needs a pseudo-terminal: %v", err)
	}
	defer func() { _ = master.Close() }()
	must.OK(t, unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0))
	screen := must.In(t).Get(os.OpenFile(fmt.Sprint("/dev/pts/", must.In(t).Get(unix.IoctlGetInt(int(master.Fd()), unix.TIOCGPTN))), os.O_RDWR|unix.O_NOCTTY, 0))
	must.OK(t, unix.IoctlSetWinsize(int(screen.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 99, Col: 999}))
	cmd := harness.Command(t, "kvorum", append([]string{"status"}, args...)...)
	cmd.Stdout = screen
	must.OK(t, cmd.Start())
	must.OK(t, screen.Close())
	printed, _ := io.ReadAll(master) // a terminal ends with an error
	_ = cmd.Wait()                   // the exit code is returned
	return strings.ReplaceAll(string(printed), "\r", ""), cmd.ProcessState.ExitCode()
}

// await repeats kvorum status until its output begins with a pattern.
func await(t *testing.T, pattern string, args ...string) (text string, exitCode int) {
	t.Helper()
	want := regexp.MustCompile("^" + pattern)
	if !wait.Poll(waittest.Context(t), 300*time.Millisecond, func() bool {
		text, exitCode = onTerminal(t, args...)
		return want.MatchString(text)
	}) {
		t.Fatalf("status printed:\n%s\nwant: %s", text, pattern)
	}
	t.Logf("\n%s", text)
	return text, exitCode
}

const healthy = `Healthy: every member is ready\.\n`

// via returns the flag that connects to the first node.
func via(c *harness.Cluster) string { return "--server=" + c.URLs[0] }
