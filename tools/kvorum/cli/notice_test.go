package cli_test

import (
	"bufio"
	"context"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/tools/kvorum/cli"
)

// TestNotices: whoever looks on does not have to guess why nothing happens.
func TestNotices(t *testing.T) {
	leaderless := cluster(t, map[string]func(*nats.Msg) *nats.Msg{
		"kv.get.>":        func(*nats.Msg) *nats.Msg { return nil },
		"kv.admin.status": func(*nats.Msg) *nats.Msg { return answer(&kvpb.StatusResponse{Node: "node-1"}) },
	})
	for server, want := range map[string]string{
		"nats://a:s3cret@127.0.0.1:1": "kvorum: no response yet from nats://127.0.0.1:1: retrying for up to 1h0m0s",
		leaderless:                    "kvorum: the cluster has no leader: waiting up to 1h0m0s for an election",
	} {
		keys, screen := terminal(t)
		ctx, interrupt := context.WithTimeout(t.Context(), patience)
		told := make(chan string)
		go func() {
			line, _ := bufio.NewReader(keys).ReadString('\n')
			interrupt()
			told <- line
		}()
		var out strings.Builder
		cli.Main(ctx, []string{"--server", server, "--timeout", "1h", "get", "/a"}, cli.Streams{In: screen, Out: &out, Err: screen})
		screen.Close()
		if line := <-told; strings.TrimSpace(line) != want || out.Len() > 0 {
			t.Errorf("it shows %q, and prints %q", line, &out)
		}
	}
}

// A command that needs no quorum does not say that it waits for an election.
func TestNoElectionNoticeWhenSerializable(t *testing.T) {
	status := func(*nats.Msg) *nats.Msg {
		return answer(&kvpb.StatusResponse{Node: "node-1", Members: []*kvpb.Member{{Name: "node-1"}}})
	}
	silent := func(*nats.Msg) *nats.Msg { return nil }
	for _, command := range [][]string{{"get", "/a"}, {"snapshot", "save", filepath.Join(t.TempDir(), "backup")}} {
		t.Run(command[0], func(t *testing.T) {
			t.Parallel()
			url := cluster(t, map[string]func(*nats.Msg) *nats.Msg{
				"kv.get.>": silent, api.SubjectBackup: silent, api.SubjectStatus: status, api.SubjectStatus + ".node-1": status,
			})
			keys, screen := terminal(t)
			args := append([]string{"--server", url, "--timeout", "1500ms"}, command...)
			cli.Main(t.Context(), append(args, "--serializable"), cli.Streams{In: screen, Out: io.Discard, Err: screen})
			screen.Close()
			shown, _ := io.ReadAll(keys) // a closed terminal ends with an error
			if !strings.Contains(string(shown), "kvorum: ") || strings.Contains(string(shown), "for an election") {
				t.Errorf("want only the timeout, but it shows %q", shown)
			}
		})
	}
}

// TestWatchInterrupted: a watch that never was in place does not end well.
func TestWatchInterrupted(t *testing.T) {
	ctx, interrupt := signal.NotifyContext(t.Context(), syscall.SIGUSR1)
	defer interrupt()
	url := cluster(t, map[string]func(*nats.Msg) *nats.Msg{"kv.range": func(*nats.Msg) *nats.Msg {
		_ = syscall.Kill(os.Getpid(), syscall.SIGUSR1)
		return nil
	}})
	var out, errs strings.Builder
	if code := cli.Main(ctx, []string{"watch", "--server", url}, cli.Streams{In: strings.NewReader(""), Out: &out, Err: &errs}); code != 1 || errs.String() != "kvorum: interrupted\n" {
		t.Errorf("exit code %d, %q", code, errs.String())
	}
}
