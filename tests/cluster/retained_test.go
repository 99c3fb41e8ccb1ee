package cluster

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// commandLine runs kvorum against a cluster.
type commandLine struct {
	t *testing.T
	c *harness.Cluster
}

func (k commandLine) run(args ...string) (code int, stdout, stderr string) {
	k.t.Helper()
	cmd := harness.Command(k.t, "kvorum", append([]string{"--server", strings.Join(k.c.URLs, ","), "--timeout", "1m"}, args...)...)
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); cmd.ProcessState == nil {
		k.t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), out.String(), errs.String()
}

func (k commandLine) ok(args ...string) string {
	k.t.Helper()
	code, stdout, stderr := k.run(args...)
	if code != 0 {
		k.t.Fatalf("kvorum %q: exit code %d: %s", args, code, stderr)
	}
	return stdout
}

// want checks the exit code, all of stdout and a part of stderr against regular expressions.
func (k commandLine) want(code int, stdout, stderr string, args ...string) {
	k.t.Helper()
	got, out, errs := k.run(args...)
	if got != code || !regexp.MustCompile("^"+stdout+"$").MatchString(out) || !regexp.MustCompile(stderr).MatchString(errs) {
		k.t.Errorf("kvorum %q: exit code %d\n%s%s\nwant %d, %q and %q", args, got, out, errs, code, stdout, stderr)
	}
}

// valuesOf returns the stored values of a key, newest first.
func valuesOf(t *testing.T, cl *client.Client, key string) (values []string) {
	t.Helper()
	page, err := cl.Versions(bounded(t), client.Key(key), client.VersionsQuery{})
	must.OK(t, err)
	for _, e := range page.Events {
		values = append(values, string(e.KV.Value))
	}
	return values
}

// Retained versions survive a compaction, a snapshot to a follower, and a backup and restore,
// with their times and notes.
func TestRetainedVersionsSurvive(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{NodeFlags: []string{"--log-retain-bytes", "1048576"}, OwnUsers: true})
	ctx, cl, k := bounded(t), c.Client(), commandLine{t, c}
	away := (c.Leader() + 1) % 3
	c.Nodes[away].Kill()
	k.ok("retain", "/app/", "--versions", "3")
	for _, value := range []string{"one", "two", "three", "four"} {
		k.ok("put", "/app/a", value, "--note", "to "+value)
		k.ok("put", "/beat", value)
	}
	k.ok("put", "/app/b", "deleted")
	k.ok("del", "/app/b", "--note", "unused")
	outgrowLog(t, ctx, c)
	k.ok("compact", strings.TrimSpace(k.ok("put", "/last", "")))

	if got := fmt.Sprint(valuesOf(t, cl, "/app/a"), valuesOf(t, cl, "/app/b"), valuesOf(t, cl, "/beat")); got != "[four three two] [ deleted] [four]" {
		t.Fatalf("after the compaction: %s", got)
	}
	log := k.ok("log", "/app/", "-o", "json")
	if strings.Count(log, `"time":`) != 5 || !strings.Contains(log, `"note":"to two"`) || !strings.Contains(log, `"note":"unused"`) {
		t.Fatalf("the log lacks times or notes:\n%s", log)
	}

	c.Nodes[away].Start()
	follower := c.ClientOf(away)
	var versions kvpb.VersionsResponse
	c.Until("the follower to answer", func(ctx context.Context) bool {
		from, err := follower.Exchange(ctx, api.SubjectVersions, &kvpb.VersionsRequest{Key: []byte("/app/"), RangeEnd: []byte("/app0")}, &versions)
		return err == nil && from.Node == c.Nodes[away].Name
	})
	if snapshot := strings.Contains(c.Nodes[away].Log(), "received a snapshot"); len(versions.Events) != 5 || !snapshot {
		t.Errorf("the follower has %v; it received a snapshot: %v", versions.Events, snapshot)
	}
	sameDigests(t, c)

	file := filepath.Join(t.TempDir(), "backup")
	k.ok("snapshot", "save", file)
	harness.Wipe(c.Nodes...)
	first := c.Nodes[0]
	first.Restore(file)
	harness.StartAll(c.Nodes)
	awaitVoters(t, c, cl, 3)
	if got := k.ok("log", "/app/", "-o", "json"); got != log {
		t.Errorf("the log after the restore:\n%swant:\n%s", got, log)
	}
	k.ok("put", "/app/a", "five")
	k.ok("compact", strings.TrimSpace(k.ok("put", "/last", "")))
	if got := valuesOf(t, cl, "/app/a"); !slices.Equal(got, []string{"five", "four", "three"}) {
		t.Errorf("the restored rule keeps %q", got)
	}
}

// The commands that read and undo the past, before and after a compaction.
func TestHistoryCommands(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1, NodeFlags: []string{"--max-txn-ops", "300"}, OwnUsers: true})
	ctx, cl, k := bounded(t), c.Client(), commandLine{t, c}
	k.want(0, `PREFIX.*\n/app/ +5 +30d .*\n`, "^$", "retain", "/app/", "--versions", "5", "--for", "30d")
	first, err := cl.Put(ctx, "/app/a", []byte("x\nold\n"))
	must.OK(t, err)
	rev := func(n int64) string { return fmt.Sprint(first.Revision + n - 1) } // of the nth write
	k.ok("put", "/plain", "old")
	k.ok("put", "/app/b", "b")
	then := time.Now().Format(time.RFC3339Nano)
	k.ok("put", "/plain", "new")
	// A time that the log prints selects that change.
	shown := must.In(t).Get(cl.Get(ctx, "/plain")).Time.Format(time.RFC3339)
	k.want(0, "new\n", "^$", "get", "/plain", "--at", shown)
	k.want(0, `(?s:.*)/plain +new(?s:.*)`, "", "log", "/plain", "--since", shown)
	k.ok("put", "/app/a", "x\nnew\n", "--note", "naïve \"fix\"")
	k.ok("del", "/app/b", "--note", "unused")
	log := `REVISION +TIME +AUTHOR +CHANGE +KEY +VALUE +NOTE\n` + rev(6) + ` +20\S+ +- +delete +/app/b +- +unused\n` + rev(5) + ` .* "naïve \\"fix\\""\n.* /app/b +b +-\n.*old.*\n`
	read := func() {
		t.Helper()
		k.want(0, log, "", "log", "/app/")
		k.want(0, `revision \d+: put /app/a\nTime: .*\nNote: .*\n--- /app/a\trevision `+rev(1)+`\n\+\+\+ /app/a\trevision `+rev(5)+`\n@@ .*\n x\n-old\n\+new\n\n`, "^$", "log", "/app/a", "--patch", "-n", "1")
		k.want(0, "x\nold\n\nb\n", "^$", "get", "/app/a", "/app/b", "--at", then)
		k.want(0, "2\n", "^$", "list", "/app/", "--count", "--at", then)
		k.want(0, "/app/a\n", "^$", "list", "/app/", "--keys", "--at", rev(2))
		k.want(3, "", "did not exist", "get", "/app/b", "--at", rev(2))
		k.want(0, `--- /app/a\n\+\+\+ /app/a\n@@ .*\n x\n-old\n\+new\n\n- /app/b b\n`, "^$", "diff", then, "--key", "/app/")
		k.want(1, "", `"2262-01-01 00:00" is 2262-01-01 00:00:00 [+-]\d{4} (?s:.*)future`, "get", "/app/a", "--at", "2262-01-01 00:00")
	}
	read()
	k.want(0, "old\n", "^$", "get", "/plain", "--at", then)
	k.want(0, `(.*\n){3}`, "^$", "log", "/plain")
	k.ok("compact", strings.TrimSpace(k.ok("put", "/last", "")))
	read()
	k.want(1, "", "compacted", "get", "/plain", "--at", then)
	k.want(1, "", "--at also reads", "get", "/app/a", "--revision", rev(1))
	k.want(1, "", "too_large", "del", "/app/a", "--note", strings.Repeat("x", api.MaxNoteBytes+1))
	k.want(1, "", "compacted", "revert", "/plain", "--to", rev(2))
	k.want(0, `.*\n.* new .*\n`, "kvorum retain", "log", "/plain")
	k.want(0, "", "kvorum retain", "history", "/plain")

	k.want(0, `- /app/a\n\+ /app/a\n\+ /app/b\n`, "to undo this, use kvorum revert --server=.* --to "+rev(7)+" /app/\n", "revert", "/app/", "--to", then, "--note", "undo")
	k.want(0, `.*\n(`+rev(8)+` .* undo\n){2}`, "^$", "log", "/app/", "--limit", "2")
	k.want(0, "2\n", "^$", "retain", "/app/a", "--purge", "--compact")
	k.want(0, `.*\n.* undo\n`, "", "log", "/app/a")
	k.want(3, "", "no retention rule", "retain", "/app", "--remove")
	k.want(0, "", "^$", "retain", "/app/", "--remove")
	k.want(0, `PREFIX.*\n`, "^$", "retain")

	txn := cl.Txn()
	for i := range 200 {
		txn.Then(client.Put(fmt.Sprint("/many/", i), nil))
	}
	must.OK(t, must.Err(txn.Commit(ctx)))
	k.ok("revert", "/many/", "--to", rev(8))
	k.want(0, `.*\n(`+rev(10)+` .* delete .*\n){200}(`+rev(9)+` .* put .*\n){200}`, "", "log", "/many/")
}
