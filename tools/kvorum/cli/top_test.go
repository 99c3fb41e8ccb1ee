package cli_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/tools/kvorum/cli"
)

// busy is a cluster of one that writes a million revisions between two looks.
func busy(t *testing.T, mayRead bool) string {
	return busyWith(t, mayRead, nil)
}

func busyWith(t *testing.T, mayRead bool, diagnostics *kvpb.Diagnostics) string {
	denied := func(*nats.Msg) *nats.Msg { return refuse(api.Errorf(api.KindPermissionDenied, "no")) }
	var revision atomic.Int64
	status := func(*nats.Msg) *nats.Msg {
		return answer(&kvpb.StatusResponse{Node: "node-1", Leader: "node-1", Ready: true, State: api.StateWhole,
			Revision: revision.Load(), Members: []*kvpb.Member{{Name: "node-1"}}, Diagnostics: diagnostics})
	}
	return cluster(t, map[string]func(*nats.Msg) *nats.Msg{
		"kv.admin.status":        func(m *nats.Msg) *nats.Msg { revision.Add(1e6); return status(m) },
		"kv.admin.status.node-1": status,
		api.SubjectRangeAt:       denied,
		api.SubjectSync:          denied,
		"$SRV.PING.kvorum-watch": func(*nats.Msg) *nats.Msg { return &nats.Msg{} },
		"$SRV.STATS.kvorum-node.node-1": func(*nats.Msg) *nats.Msg {
			return &nats.Msg{Data: fmt.Appendf(nil, `{"endpoints":[{"name":"put","num_requests":%d}]}`, revision.Load())}
		},
		"kv.feed": func(m *nats.Msg) *nats.Msg {
			var req kvpb.FeedRequest
			if err := proto.Unmarshal(m.Data, &req); err != nil || req.GetAfter().GetRevision()%1e6 < 1e6-1000 || req.GetMaxBytes() == 0 {
				return refuse(api.Errorf(api.KindBadRequest, "too much: %v %v", &req, err))
			}
			if !mayRead {
				return refuse(api.Errorf(api.KindPermissionDenied, "no"))
			}
			key := &kvpb.KeyValue{Key: []byte("/\x1b[31m\a")}
			return answer(&kvpb.FeedResponse{Events: []*kvpb.Event{{Kv: key}, {Kv: key}}, Through: &kvpb.Position{Revision: req.After.Revision + 2}})
		},
	})
}

func TestTopShowsTheFindingsOfStatus(t *testing.T) {
	t.Parallel()
	code, stdout, stderr := run(t, "", "--server", busyWith(t, true, &kvpb.Diagnostics{SyncMicros: 300_000}), "top")
	if code != 0 || !strings.Contains(stdout, "the disk of node-1 is slow") || strings.Contains(stdout, "healthy") {
		t.Errorf("exit code %d\n%s\n%s", code, stdout, stderr)
	}
}

func TestTopOnce(t *testing.T) {
	for _, c := range []struct {
		output  string
		mayRead bool
		want    []string
	}{
		{"table", true, []string{"cluster is healthy\n", `100%   "/\x1b[31m\a"`}},
		{"json", false, []string{`"no_changes":"requires read access`, `"name":"put"`}},
	} {
		t.Run(c.output, func(t *testing.T) {
			t.Parallel()
			code, stdout, stderr := run(t, "", "--server", busy(t, c.mayRead), "top", "-o", c.output)
			for _, w := range c.want {
				if code != 0 || stderr != "" || !strings.Contains(stdout, w) {
					t.Errorf("exit code %d, want %s in\n%s\n%s", code, w, stdout, stderr)
				}
			}
		})
	}
}

// TestTopLeavesTheTerminal as it was, however it ends.
func TestTopLeavesTheTerminal(t *testing.T) {
	t.Setenv("TERM", "xterm")
	url := busy(t, true)
	for name, end := range map[string]func(keys *os.File, cancel func()){
		"q":           func(keys *os.File, _ func()) { _, _ = keys.WriteString("xq") },
		"Ctrl-C":      func(keys *os.File, _ func()) { _, _ = keys.WriteString("\x03") },
		"interrupted": func(_ *os.File, cancel func()) { cancel() },
	} {
		t.Run(name, func(t *testing.T) {
			keys, screen := terminal(t)
			must.OK(t, unix.IoctlSetWinsize(int(screen.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: 80}))
			ctx, cancel := context.WithTimeout(context.Background(), patience)
			defer cancel()
			code := make(chan int, 1)
			go func() {
				code <- cli.Main(ctx, []string{"--server", url, "top"}, cli.Streams{In: screen, Out: screen, Err: screen})
				_, _ = screen.WriteString(ended)
			}()
			shown := readUntil(t, keys, "cluster is healthy")
			if echoes(screen) {
				t.Error("what is typed is shown")
			}
			end(keys, cancel)
			shown += readUntil(t, keys, "\x1b[?1049l")
			select {
			case c := <-code:
				if c != 0 {
					t.Errorf("exit code %d", c)
				}
			case <-time.After(patience):
				t.Fatal("it does not end")
			}
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				t.Error("it went on")
			}
			if !echoes(screen) || !strings.HasPrefix(shown, "\x1b[?1049h") || !strings.Contains(shown, "\x1b[?25h") {
				t.Errorf("the terminal is not as it was: %q", shown)
			}
		})
	}
}

// ended is read where the command is over.
const ended = "ENDED"

func readUntil(t *testing.T, from io.Reader, end string) string {
	t.Helper()
	var all []byte
	for b := make([]byte, 1); !bytes.HasSuffix(all, []byte(end)); {
		if _, err := from.Read(b); err != nil {
			t.Fatalf("%v after %q", err, all)
		}
		all = append(all, b[0])
		if bytes.HasSuffix(all, []byte(ended)) {
			t.Fatalf("it has ended after %q", all)
		}
	}
	return string(all)
}
