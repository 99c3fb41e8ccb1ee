package cli_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/kvorumtest"
	"github.com/kvorum/kvorum/tools/kvorum/cli"
)

func TestFailedDelPrintsWhatItDeleted(t *testing.T) {
	c := kvorumtest.Start(t, kvorumtest.User("alice", "secret", "/own/"))
	must.Get(c.Client().Put(t.Context(), "/own/a", []byte("old value")))
	code, stdout, stderr := run(t, "", "del", "--prev", "/own/a", "/other", "--server", c.URL(), "--user", "alice:secret")
	if code != cli.ExitError || !strings.Contains(stdout, "old value") || !strings.Contains(stderr, "/other, after 1 keys were deleted") {
		t.Errorf("exit code %d, %q, %s", code, stdout, stderr)
	}
}

func TestHintAfterDeletingEverythingReadsAllKeys(t *testing.T) {
	const keys = 150 // with their length, two parts
	c := kvorumtest.Start(t)
	t.Setenv("KVORUM_SERVER", c.URL())
	for _, args := range []string{"/", "--parts /", "/none/ /0/ /1/", "/ " + strings.Repeat("k", 5000)} {
		for i := range keys {
			must.Get(c.Client().Put(t.Context(), fmt.Sprintf("/%d/%04000d", i%2, i), []byte("old")))
		}
		_, _, stderr := run(t, "", strings.Fields("del --prefix "+args)...)
		hint := regexp.MustCompile(`kvorum (list .*) still reads it`).FindStringSubmatch(stderr)
		if hint == nil {
			t.Fatalf("%.20s: no hint in %q", args, stderr)
		}
		if _, stdout, stderr := run(t, "", strings.Fields(hint[1])...); strings.Count(stdout, "old") != keys {
			t.Errorf("%.20s: %s reads %d keys, want %d: %s", args, hint[1], strings.Count(stdout, "old"), keys, stderr)
		}
	}
}

func TestDelPrintsItsHintBeforeTheValues(t *testing.T) {
	c := kvorumtest.Start(t)
	must.Get(c.Client().Put(t.Context(), "/a", []byte("old value")))
	var out strings.Builder
	cli.Main(t.Context(), []string{"del", "--prefix", "--prev", "/", "--server", c.URL()}, cli.Streams{In: strings.NewReader(""), Out: &out, Err: &out})
	if _, after, _ := strings.Cut(out.String(), "still reads it"); !strings.Contains(after, "old value") {
		t.Errorf("output: %s", &out)
	}
}

func TestDelAsksBeforeItLeavesTheFolder(t *testing.T) {
	c := kvorumtest.Start(t)
	for _, tt := range []struct {
		prefix, answer, question string // without an answer, there is no terminal
		left                     int64
	}{
		{"/app", "n\n", "such as /application/x (2 of 4)", 6},
		{"/app", "y\n", "such as /application/x (2 of 4)", 2},
		{"/app", "", "", 2},
		{"/app/", "n\n", "", 5},
		{"/app-", "n\n", "", 5},
		{"/db", "n\n", "", 4},
	} {
		for _, key := range []string{"/app", "/app/a", "/app-1", "/application/x", "/db", "/db/a"} {
			must.Get(c.Client().Put(t.Context(), key, nil))
		}
		var output string
		if tt.answer == "" {
			_, _, output = run(t, "", "del", "--server", c.URL(), "--prefix", tt.prefix)
		} else {
			_, lines := shown(t, 200, tt.answer, c.URL(), "del", "--prefix", tt.prefix)
			output = strings.Join(lines, "\n")
		}
		left := must.Get(c.Client().Range(t.Context(), client.All(), client.CountOnly())).Count
		if left != tt.left || !strings.Contains(output, tt.question) || strings.Contains(output, "[y/N]") != (tt.question != "") {
			t.Errorf("%+v: %d keys are left: %s", tt, left, output)
		}
	}
}

func TestLongDeleteSuggestsParts(t *testing.T) {
	for deleted, suggests := range map[int64]bool{50_000: false, 50_001: true} {
		url := cluster(t, map[string]func(*nats.Msg) *nats.Msg{
			"kv.delete-range": func(*nats.Msg) *nats.Msg { return answer(&kvpb.DeleteRangeResponse{Revision: 20, Deleted: deleted}) },
			"kv.range":        func(*nats.Msg) *nats.Msg { return answer(&kvpb.RangeResponse{Revision: 20, Count: 1}) },
		})
		code, stdout, stderr := run(t, "", "del", "--prefix", "/many/", "--server", url)
		if code != 0 || strings.Contains(stderr, "--parts") != suggests {
			t.Errorf("%d keys: exit code %d, stdout %q, stderr %q", deleted, code, stdout, stderr)
		}
	}
}

func TestDelInPartsOutlastsCompactions(t *testing.T) {
	t.Parallel()
	c := kvorumtest.Start(t)
	const txns, each = 12, 100
	for i := range txns { // long keys, so that the listing has several pages
		txn := c.Client().Txn()
		for j := range each {
			txn.Then(client.Put(fmt.Sprintf("/long/%04000d", i*each+j), nil))
		}
		must.Get(txn.Commit(t.Context()))
	}
	compact := writerFunc(func(progress string) {
		t.Log(progress)
		last := must.Get(c.Client().Put(t.Context(), "/other", nil))
		must.Get(c.Client().Compact(t.Context(), last.Revision, false))
	})
	var out strings.Builder
	code := cli.Main(t.Context(), []string{"del", "--prefix", "--parts", "/long/", "--server", c.URL()},
		cli.Streams{In: strings.NewReader(""), Out: &out, Err: compact})
	if code != 0 || out.String() != fmt.Sprintln(txns*each) {
		t.Errorf("exit code %d, after %q keys", code, out.String())
	}
}

func TestDelInAScriptWarnsOfKeysOutsideTheFolder(t *testing.T) {
	t.Parallel()
	c := kvorumtest.Start(t)
	for prefix, want := range map[string]string{
		"/app":  "kvorum: warning: /app also matches keys outside /app/, such as /apple/x (1 in all); --prefix /app/ deletes only that folder\n",
		"/app/": "",
		"/db":   "",
	} {
		for _, key := range []string{"/app/a", "/apple/x", "/db", "/db/a"} {
			must.Get(c.Client().Put(t.Context(), key, nil))
		}
		code, _, stderr := run(t, "", "del", "--server", c.URL(), "--prefix", prefix)
		must.Equal(t, stderr, want)
		must.Equal(t, code, cli.ExitOK)
	}
}

func TestDelInAScriptWarnsIfItCannotReadTheKeys(t *testing.T) {
	url := cluster(t, map[string]func(*nats.Msg) *nats.Msg{
		api.SubjectRange:       func(*nats.Msg) *nats.Msg { return refuse(api.Errorf(api.KindPermissionDenied, "no")) },
		api.SubjectDeleteRange: func(*nats.Msg) *nats.Msg { return answer(&kvpb.DeleteRangeResponse{Revision: 2, Deleted: 2}) },
	})
	code, _, stderr := run(t, "", "del", "--server", url, "--prefix", "/app")
	must.Equal(t, stderr, "kvorum: warning: /app may also match keys outside /app/, which could not be checked; --prefix /app/ deletes only that folder\n")
	must.Equal(t, code, cli.ExitOK)
}
