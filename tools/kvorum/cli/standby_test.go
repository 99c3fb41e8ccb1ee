package cli_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/relay"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/tools/kvorum/cli"
)

func TestWhenAWaiterQueuesAgain(t *testing.T) {
	for _, c := range []struct {
		kind            api.Kind
		code, campaigns int
		stdout, stderr  string
	}{
		{api.KindLeaseNotFound, cli.ExitError, 1, "", "the wait was cancelled"}, // the lease cannot have expired
		{api.KindNotHeld, cli.ExitError, 1, "", "the wait was cancelled"},
		{api.KindNoSpace, cli.ExitOK, 2, "12\n", "still waiting"},
		{api.KindUnauthenticated, cli.ExitOK, 2, "12\n", ""}, // authentication was just enabled
	} {
		for _, line := range []string{"lock --ttl 10m /l -- printenv KVORUM_FENCE", "elect --ttl 10m /l v"} {
			t.Run(string(c.kind)+" "+line, func(t *testing.T) {
				l := newLocked(t)
				l.refusals <- api.Errorf(c.kind, "the cause")
				on := map[string]func(){}
				if strings.HasPrefix(line, "elect") {
					on["12"] = func() { on["interrupt"]() }
				}
				code, stdout, stderr := l.run(t, on, strings.Fields(line)...)
				must.Equal(t, code, c.code)
				must.Equal(t, stdout, c.stdout)
				must.Equal(t, len(l.campaigns), c.campaigns)
				if !strings.Contains(stderr, c.stderr) {
					t.Errorf("stderr is %q, want %q in it", stderr, c.stderr)
				}
			})
		}
	}
}

// writerFunc calls a function with each write.
type writerFunc func(string)

func (f writerFunc) Write(p []byte) (int, error) {
	f(string(p))
	return len(p), nil
}

func TestWaiterStartsBeforeTheCluster(t *testing.T) {
	link := relay.Start(t, strings.TrimPrefix(newLocked(t).url, "nats://"), relay.Link{})
	link.SetCut(true)
	var stdout, stderr listener
	start := writerFunc(func(text string) {
		_, _ = stderr.Write([]byte(text))
		link.SetCut(false)
	})
	args := []string{"--server", link.Address, "--timeout", "1s", "lock", "/l", "--", "echo", "it ran"}
	code := cli.Main(context.Background(), args, cli.Streams{In: strings.NewReader(""), Out: &stdout, Err: start})
	if code != cli.ExitOK || string(stdout.text) != "it ran\n" || !strings.Contains(string(stderr.text), "cannot connect") {
		t.Errorf("exit code %d, stdout %q, stderr %q", code, stdout.text, stderr.text)
	}
}

func TestFollowersWaitForTheirFirstConnection(t *testing.T) {
	t.Parallel()
	url := cluster(t, map[string]func(*nats.Msg) *nats.Msg{
		"kv.>": func(*nats.Msg) *nats.Msg { return refuse(api.Errorf(api.KindBadRequest, "it has arrived")) },
	})
	for _, line := range []string{"watch /a", "elect --follow /l"} {
		link := relay.Start(t, strings.TrimPrefix(url, "nats://"), relay.Link{})
		link.SetCut(true)
		var stdout, stderr listener
		start := writerFunc(func(text string) {
			_, _ = stderr.Write([]byte(text))
			link.SetCut(false)
		})
		args := append([]string{"--server", link.Address, "--timeout", "1s"}, strings.Fields(line)...)
		cli.Main(context.Background(), args, cli.Streams{In: strings.NewReader(""), Out: &stdout, Err: start})
		if text := string(stderr.text); !strings.Contains(text, "still waiting") || !strings.Contains(text, "it has arrived") {
			t.Errorf("%s: %s", line, text)
		}
	}
}

func TestFollowersWaitForAQuorum(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"watch /a", "watch --initial /a", "elect --follow /l"} {
		var waited atomic.Bool
		url := cluster(t, map[string]func(*nats.Msg) *nats.Msg{"kv.>": func(*nats.Msg) *nats.Msg {
			if waited.Load() {
				return refuse(api.Errorf(api.KindBadRequest, "it has arrived"))
			}
			return refuse(api.Errorf(api.KindNoLeader, "there is no quorum"))
		}})
		var stdout, stderr listener
		start := writerFunc(func(text string) {
			_, _ = stderr.Write([]byte(text))
			waited.CompareAndSwap(false, strings.Contains(text, "still waiting"))
		})
		args := append([]string{"--server", url, "--timeout", "1s"}, strings.Fields(line)...)
		cli.Main(context.Background(), args, cli.Streams{In: strings.NewReader(""), Out: &stdout, Err: start})
		if text := string(stderr.text); !strings.Contains(text, "it has arrived") {
			t.Errorf("%s: %s", line, text)
		}
	}
}

// Exit code 3 tells a script that somebody else has the lock.
func TestOutageIsNotAHeldLock(t *testing.T) {
	t.Setenv(programVariable, "1")
	url := cluster(t, map[string]func(*nats.Msg) *nats.Msg{
		"kv.lease.grant":  func(*nats.Msg) *nats.Msg { return answer(&kvpb.LeaseGrantResponse{Id: 1, TtlMillis: 600_000}) },
		"kv.lease.revoke": func(*nats.Msg) *nats.Msg { return answer(&kvpb.LeaseRevokeResponse{}) },
		"kv.txn":          func(*nats.Msg) *nats.Msg { return refuse(api.Errorf(api.KindLeaseNotFound, "it has expired")) },
	})
	for _, flag := range []string{"--no-wait", "--wait=50ms"} {
		code, stdout, stderr := run(t, "", "--server", url, "lock", flag, "/l", "--", "echo", "it ran")
		if code != cli.ExitError || stdout != "" || !strings.Contains(stderr, "the command was not run") {
			t.Errorf("%s: exit code %d, stdout %q, stderr %q", flag, code, stdout, stderr)
		}
	}
}
