package svc

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// TestSlack: a service goes on as the same process, with its arguments and environment,
// and its threads may wake later, unless somebody has chosen how late.
func TestSlack(t *testing.T) {
	if os.Getenv("SVC_TEST_SLACK") != "" {
		Main("child", func(_ context.Context, args []string) error {
			slack, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
			fmt.Println(slack, os.Getpid(), args[len(args)-1], os.Getenv(slackTried) == "")
			return err
		})
	}
	for chosen, want := range map[string]int{"": slackNanos, "70000": 70_000} {
		child := exec.Command(os.Args[0], "-test.run", "TestSlack$", "last one")
		if chosen != "" {
			child = exec.Command("sh", "-c", `echo `+chosen+` >/proc/$$/timerslack_ns && exec "$0" "$@"`, os.Args[0], "-test.run", "TestSlack$", "last one")
		}
		child.Env = append(os.Environ(), "SVC_TEST_SLACK=1")
		out, err := child.CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		if got := strings.TrimSpace(string(out)); got != fmt.Sprint(want, " ", child.Process.Pid, " last one true") {
			t.Errorf("with the slack %q: %s", chosen, got)
		}
	}
}
