package svc

import (
	"bufio"
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// TestSignals runs Main in a child process that is stopped in each way there is, with
// somebody who reads its log and without.
func TestSignals(t *testing.T) {
	if mode := os.Getenv("SVC_TEST_CHILD"); mode != "" {
		serveAsChild(mode)
	}
	const hup, interrupt, term = syscall.SIGHUP, syscall.SIGINT, syscall.SIGTERM
	for _, tt := range []struct {
		mode    string
		signals []syscall.Signal
		code    int
		log     string // its end
	}{
		{"stop", []syscall.Signal{term}, ExitOK, "signal=terminated"},
		{"stop", []syscall.Signal{interrupt}, ExitOK, "signal=interrupt"},
		{"stop", []syscall.Signal{hup}, ExitOK, "signal=hangup"}, // its terminal was closed
		{"hang", []syscall.Signal{term, term}, ExitFailure, "terminated again: exiting without a clean shutdown"},
		{"hang", []syscall.Signal{hup, hup, interrupt}, ExitFailure, "interrupt again: exiting without a clean shutdown"},
		{"nohup", []syscall.Signal{hup, hup, term}, ExitOK, "signal=terminated"},
		{"unread", []syscall.Signal{term}, ExitOK, ""}, // whoever read its log went away
		{"stuck", []syscall.Signal{term}, ExitOK, ""},  // or does not read on
	} {
		if code, log := stopChild(t, tt.mode, tt.signals); code != tt.code || !strings.HasSuffix(strings.TrimSpace(log), tt.log) {
			t.Errorf("%s after %v: exit code %d, %q; want %d, %q", tt.mode, tt.signals, code, log, tt.code, tt.log)
		}
	}
}

// serveAsChild serves until it is told to stop, and says on stdout what it heard.
func serveAsChild(mode string) {
	heard := make(chan os.Signal, 9)
	if mode == "nohup" {
		signal.Ignore(syscall.SIGHUP) // as it is for whatever nohup starts
	} else {
		signal.Notify(heard, syscall.SIGHUP)
	}
	signal.Notify(heard, os.Interrupt, syscall.SIGTERM)
	Main("child", func(ctx context.Context, _ []string) error {
		if err := Parse(Flags("child"), nil); err != nil {
			return err
		}
		if mode == "unread" || mode == "stuck" {
			for range 100 { // more than a pipe takes
				slog.Info(strings.Repeat("nobody reads this ", 60))
			}
		}
		fmt.Println("up")
		for {
			fmt.Println(<-heard)
			if mode != "hang" {
				<-ctx.Done()
				return ctx.Err()
			}
		}
	})
}

// stopChild starts a child, sends it signals, each after it has heard the one before,
// and returns its exit code and what it has logged.
func stopChild(t *testing.T, mode string, signals []syscall.Signal) (int, string) {
	t.Helper()
	cmd := exec.Command(os.Args[0], "-test.run=^TestSignals$")
	cmd.Env = append(os.Environ(), "SVC_TEST_CHILD="+mode)
	stdout, err := cmd.StdoutPipe()
	must.OK(t, err)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	if mode == "unread" || mode == "stuck" {
		cmd.Stderr = nil
		log, err := cmd.StderrPipe()
		must.OK(t, err)
		if mode == "unread" {
			log.Close()
		}
	}
	must.OK(t, cmd.Start())
	lines := bufio.NewScanner(stdout)
	if !lines.Scan() || lines.Text() != "up" {
		t.Errorf("%s: began with %q", mode, lines.Text())
	}
	for i, s := range signals {
		if err := cmd.Process.Signal(s); err != nil {
			t.Errorf("%s: %v", mode, err)
		}
		ignored := mode == "nohup" && s == syscall.SIGHUP
		if last := i == len(signals)-1; !last && !ignored && !lines.Scan() {
			t.Errorf("%s: ended after %v", mode, signals[:i+1])
		}
	}
	for lines.Scan() {
	}
	_ = cmd.Wait() // the exit code tells
	if state := cmd.ProcessState; !state.Exited() {
		t.Errorf("%s after %v: %v", mode, signals, state)
	}
	return cmd.ProcessState.ExitCode(), stderr.String()
}
