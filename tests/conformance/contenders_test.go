package conformance

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// goContenderVariable makes the test program act as the contender of the Go client.
const goContenderVariable = "KVORUM_TEST_GO_CONTENDER"

// contenderKind is a way to run something on one machine at a time.
type contenderKind struct {
	name    string
	missing string // why it cannot be tested here
	// exits says that it is a command, which exits when it has lost the lock. A library's loop starts over.
	exits bool
	// outlastsRefusals says that a waiter keeps trying for minutes while its login is refused.
	outlastsRefusals bool
	command          func(t *testing.T, lock, servers string, ttl time.Duration) *exec.Cmd
}

func contenderKinds() []contenderKind {
	return []contenderKind{
		{name: "lock", exits: true, command: lockContender("$KVORUM_FENCE")},
		{name: "semaphore", exits: true, command: lockContender("$KVORUM_SLOT_REVISION", "--limit=1")},
		{name: "elect", exits: true, command: electContender},
		{name: "go", command: goContender},
		{name: "python", outlastsRefusals: true, command: pythonContender, missing: pythonLibrary("", "").missing},
		{name: "typescript", outlastsRefusals: true, command: javaScriptContender, missing: typeScriptLibrary().missing},
	}
}

func kvorumCommand(servers string, ttl time.Duration, args ...string) *exec.Cmd {
	flags := []string{"--server", servers, "--timeout", ttl.String(), args[0], "--ttl", ttl.String()}
	return exec.Command(filepath.Join(harness.Bin(), "kvorum"), append(flags, args[1:]...)...)
}

func lockContender(fence string, flags ...string) func(*testing.T, string, string, time.Duration) *exec.Cmd {
	return func(_ *testing.T, lock, servers string, ttl time.Duration) *exec.Cmd {
		args := append([]string{"lock", lock}, flags...)
		return kvorumCommand(servers, ttl, append(args, "--", "sh", "-c", "echo "+fence+"; exec sleep 3600")...)
	}
}

func electContender(_ *testing.T, lock, servers string, ttl time.Duration) *exec.Cmd {
	return kvorumCommand(servers, ttl, "elect", lock, "server")
}

func goContender(_ *testing.T, lock, servers string, ttl time.Duration) *exec.Cmd {
	cmd := exec.Command(must.OrPanic(os.Executable()), lock, servers, ttl.String())
	cmd.Env = append(os.Environ(), goContenderVariable+"=1")
	return cmd
}

// runGoContender is the loop of the guide to the Go client.
func runGoContender(lock, servers string, ttl time.Duration) error {
	ctx := context.Background()
	c, err := client.Connect(ctx, servers, client.Timeout(ttl))
	for errors.Is(err, context.DeadlineExceeded) {
		c, err = client.Connect(ctx, servers, client.Timeout(ttl))
	}
	if err != nil {
		return err
	}
	return c.RunWhileLeader(ctx, lock, nil, func(ctx context.Context, fence int64) error {
		fmt.Println("server leads with token", fence)
		<-ctx.Done()
		fmt.Println("server does not lead:", context.Cause(ctx))
		return ctx.Err()
	}, client.SessionTTL(ttl))
}

// guideProgram returns a program of the guide to leader election, with another lock and time to live.
func guideProgram(t *testing.T, language, lock, ttlLine string) string {
	guide := string(must.ReadFile(t, "../../docs/use/leader-election.md"))
	_, program, _ := strings.Cut(guide, "```"+language+"\n")
	program, _, _ = strings.Cut(program, "```")
	ttl := regexp.MustCompile(`ttl = [\d_]+`)
	must.Equal(t, len(ttl.FindAllString(program, -1)), 1)
	return strings.ReplaceAll(ttl.ReplaceAllLiteralString(program, ttlLine), `"/leader"`, strconv.Quote(lock))
}

func pythonContender(t *testing.T, lock, servers string, ttl time.Duration) *exec.Cmd {
	program := guideProgram(t, "python", lock, fmt.Sprint("ttl = ", ttl.Seconds()))
	return exec.Command(os.Getenv("KVORUM_TEST_PYTHON"), "-B", "-c", program, "server", servers)
}

func javaScriptContender(t *testing.T, lock, servers string, ttl time.Duration) *exec.Cmd {
	dir := t.TempDir()
	must.OK(t, os.Symlink(filepath.Join(os.Getenv("KVORUM_TEST_NPM_PROJECT"), "node_modules"), filepath.Join(dir, "node_modules")))
	file := filepath.Join(dir, "contender.mjs")
	must.WriteFile(t, file, guideProgram(t, "js", lock, fmt.Sprint("ttl = ", ttl.Milliseconds())))
	return exec.Command("node", file, "server", servers)
}

// contender is a running process that holds a lock or waits for it.
type contender struct {
	*harness.Process
	role    string
	pidFile string
	seen    int // how many of its fences the test has accounted for
}

func startContender(t *testing.T, role string, cmd *exec.Cmd) *contender {
	pidFile := filepath.Join(t.TempDir(), "pid")
	wrapped := exec.Command("sh", append([]string{"-c", `echo $$ >"$0"; exec "$@"`, pidFile}, cmd.Args...)...)
	wrapped.Env = cmd.Env
	return &contender{Process: harness.Background(t, wrapped), role: role, pidFile: pidFile}
}

// fenceLine is what a contender prints when it begins to run.
var fenceLine = regexp.MustCompile(`(?m)^(?:server leads with token )?(\d+)\n`)

// newFences returns the fences that the contender has printed since the last call.
func (c *contender) newFences() (fences []int64) {
	for _, match := range fenceLine.FindAllStringSubmatch(c.Log(), -1)[c.seen:] {
		fences = append(fences, must.OrPanic(strconv.ParseInt(match[1], 10, 64)))
	}
	c.seen += len(fences)
	return fences
}

// stopped reports whether a holder has given up its work.
func (c *contender) stopped() bool {
	return !c.Running() || strings.Contains(c.Log(), "server does not lead")
}

// pause stops the process and its children, such as the supervisor of kvorum lock, until resume is called.
func (c *contender) pause(t *testing.T) (resume func()) {
	pids := strings.Fields(string(must.ReadFile(t, c.pidFile)))
	for _, file := range must.In(t).Get(filepath.Glob("/proc/" + pids[0] + "/task/*/children")) {
		children, _ := os.ReadFile(file) // the thread may have ended
		pids = append(pids, strings.Fields(string(children))...)
	}
	signal := func(s syscall.Signal) {
		for _, pid := range pids {
			must.OK(t, syscall.Kill(must.In(t).Get(strconv.Atoi(pid)), s))
		}
	}
	signal(syscall.SIGSTOP)
	return func() { signal(syscall.SIGCONT) }
}
