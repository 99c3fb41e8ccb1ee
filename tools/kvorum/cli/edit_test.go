package cli_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/kvorumtest"
	"github.com/kvorum/kvorum/tools/kvorum/cli"
)

// onWrite is a stdout that calls a function when the editor prints something.
type onWrite func()

func (f onWrite) Write(p []byte) (int, error) { f(); return len(p), nil }

func TestEdit(t *testing.T) {
	c, ctx := kvorumtest.Start(t), t.Context()
	cl := c.Client()
	lease := must.In(t).Get(cl.GrantLease(ctx, time.Hour)).ID
	for i, tt := range []struct {
		name, before, script, flag string
		option                     client.WriteOption
		code                       int
		after, kept                string
	}{
		{name: "an added newline", before: "a", script: `echo b >"$1"`, after: "b"},
		{name: "an existing newline", before: "a\n", script: `echo b >"$1"`, after: "b\n"},
		{name: "a new key", script: `printf 'a\nb\n' >"$1"`, after: "a\nb\n"},
		{name: "a lease", before: "a", option: client.WithLease(lease), script: `echo b >"$1"`, after: "b"},
		{name: "a TTL", before: "a", option: client.WithTTL(time.Hour), script: `echo b >"$1"`, after: "b"},
		{name: "no change", before: "a", script: `echo >>"$1"`, after: "a"},
		{name: "a failed editor", before: "a", script: `echo b >"$1"; false`, code: 1, after: "a", kept: "b\n"},
		{name: "a removed file", before: "a", script: `rm "$1"`, code: 1, after: "a"},
		{name: "emptied", before: "a", script: `echo >"$1"`, code: 1, after: "a", kept: "\n"},
		{name: "broken JSON", before: "{}", script: `echo { >"$1"`, code: 1, after: "{}", kept: "{\n"},
		{name: "guessed YAML", before: "a: 1\nb: 2\n", script: `echo 'a: b: c' >"$1"`, code: 1, after: "a: 1\nb: 2\n", kept: "a: b: c\n"},
		{name: "forced", before: "{}", script: `echo { >"$1"`, flag: "--force", after: "{"},
		{name: "binary", before: "\x00", script: `echo b >"$1"`, code: 1, after: "\x00"},
		{name: "a conflict", before: "a", script: `echo b >"$1"; echo changed`, code: 3, after: "theirs", kept: "b\n"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Setenv("VISUAL", "sh "+must.TempFile(t, "editor", tt.script))
			tmp, key := t.TempDir(), fmt.Sprintf("/%d/$(false) x", i)
			t.Setenv("TMPDIR", tmp)
			var before client.KeyValue
			if tt.before != "" {
				opts := []client.WriteOption{tt.option}
				if tt.option == nil {
					opts = nil
				}
				must.In(t).Get(cl.Put(ctx, key, []byte(tt.before), opts...))
				before = must.In(t).Get(cl.Get(ctx, key))
			}
			var stderr strings.Builder
			code := cli.Main(ctx, append(strings.Fields("edit --server "+c.URL()+" "+tt.flag), key), cli.Streams{Err: &stderr, Out: onWrite(func() {
				if tt.code == 3 {
					must.In(t).Get(cl.Put(ctx, key, []byte("theirs")))
				}
			})})
			after := must.In(t).Get(cl.Get(ctx, key))
			if code != tt.code || string(after.Value) != tt.after || after.Lease != before.Lease || after.TTL != before.TTL ||
				(after.ModRevision == before.ModRevision) != (tt.after == tt.before) {
				t.Errorf("exit code %d, %s\nbefore %+v\nafter  %+v", code, stderr.String(), before, after)
			}
			files := must.In(t).Get(filepath.Glob(tmp + "/*/*"))
			if tt.kept == "" && len(must.In(t).Get(os.ReadDir(tmp))) > 0 ||
				tt.kept != "" && (len(files) != 1 || string(must.ReadFile(t, files[0])) != tt.kept || !strings.Contains(stderr.String(), files[0])) {
				t.Errorf("the files %q are left: %s", files, stderr.String())
			}
		})
	}
}

func TestEditChecksYAMLAndTOML(t *testing.T) {
	c := kvorumtest.Start(t)
	t.Setenv("TMPDIR", t.TempDir())
	value := func(key string) string { return string(must.In(t).Get(c.Client().Get(t.Context(), key)).Value) }
	// The first run of this editor adds a line that is invalid in both formats. A second one repairs it.
	t.Setenv("VISUAL", "sh "+must.TempFile(t, "editor", `if grep -q '!' "$1"; then echo '# repaired' >"$1"; else echo 'x: y: !' >>"$1"; fi`))
	for key, before := range map[string]string{"/a.yaml": "a: 1\n", "/a.toml": "a = 1\n"} {
		must.In(t).Get(c.Client().Put(t.Context(), key, []byte(before)))
		if code, _, stderr := run(t, "", "edit", "--server", c.URL(), key); code != 1 || !strings.Contains(stderr, "at line 2") || value(key) != before {
			t.Errorf("%s: exit code %d, value %q: %s", key, code, value(key), stderr)
		}
	}
	const before = "a: 1\nb: 2\n"
	for answer, want := range map[string]string{"n\nn\n": before, "n\ny\n": before + "x: y: !\n", "y\n": "# repaired\n"} {
		must.In(t).Get(c.Client().Put(t.Context(), "/config", []byte(before)))
		if _, lines := shown(t, 200, answer, c.URL(), "edit", "/config"); value("/config") != want || !strings.Contains(strings.Join(lines, "\n"), "invalid YAML at line 3") {
			t.Errorf("answer %q: value %q: %q", answer, value("/config"), lines)
		}
	}
}

func TestEditStartsNoDefaultEditorWithoutATerminal(t *testing.T) {
	t.Setenv("VISUAL", "")
	t.Setenv("EDITOR", "")
	code, _, stderr := run(t, "", "edit", "--server", fake(t), "/a")
	must.Equal(t, code, cli.ExitUsage)
	must.Equal(t, strings.Contains(stderr, "set $VISUAL or $EDITOR"), true)
}

func TestEditSuggestsOnlyKeys(t *testing.T) {
	c := kvorumtest.Start(t)
	must.In(t).Get(c.Client().Put(t.Context(), "/db/primary", nil))
	t.Setenv("VISUAL", "true")
	for key, want := range map[string]string{"/db/": "yet\n", "/db": "yet\n", "db/primary": "yet: did you mean /db/primary?\n"} {
		if _, _, stderr := run(t, "", "edit", "--server", c.URL(), key); !strings.Contains(stderr, want) {
			t.Errorf("%s: want %q in %q", key, want, stderr)
		}
	}
}

func TestLogSince(t *testing.T) {
	t.Parallel()
	c := kvorumtest.Start(t)
	var second client.KeyValue
	for _, value := range []string{"first", "second", "third"} {
		must.In(t).Get(c.Client().Put(t.Context(), "/a", []byte(value)))
		if value == "second" {
			second = must.In(t).Get(c.Client().Get(t.Context(), "/a"))
		}
	}
	for since, want := range map[string]int{
		fmt.Sprint(second.ModRevision): 2, second.Time.Format(time.RFC3339Nano): 2, "1h": 3, "2200-01-01": 0,
	} {
		code, stdout, stderr := run(t, "", "log", "--server", c.URL(), "-o", "json", "--since", since, "/a")
		if code != 0 || strings.Count(stdout, "\n") != want {
			t.Errorf("--since %s: exit code %d, want %d changes:\n%s%s", since, code, want, stdout, stderr)
		}
	}
}

func TestLogSinceWarnsOnlyOfItsOwnRange(t *testing.T) {
	t.Parallel()
	c := kvorumtest.Start(t, kvorumtest.User("alice", "secret", "/"))
	for _, key := range []string{"/a", "/b", "/b", "/a", "/c/d"} { // revisions 2 to 6
		must.In(t).Get(c.Client().Put(t.Context(), key, nil))
	}
	run(t, "", "compact", "--server", c.URL(), "--user", "root:"+kvorumtest.RootPassword, "4")
	compacted := must.In(t).Get(c.Client().GetAt(t.Context(), "/b", client.Moment{Revision: 4})).Time
	after := func(d time.Duration) string { return compacted.Add(d).Format(time.RFC3339Nano) }
	for _, key := range []string{"/a", "/c/", "/none/"} {
		for since, want := range map[string]bool{"3": true, "1h": true, "5": false, after(0): true, after(1): false, after(time.Hour): false} {
			if _, _, stderr := run(t, "", "log", "--server", c.URL(), "--user", "alice:secret", "--since", since, key); strings.Contains(stderr, "may be gone") != want {
				t.Errorf("--since %s %s: %q", since, key, stderr)
			}
		}
	}
}

// The patch of a delete shows the value that the same revision put, also if the page ends before that put.
func TestLogPatchOfAKeyThatItsRevisionCreated(t *testing.T) {
	t.Parallel()
	c := kvorumtest.Start(t)
	must.OK(t, c.Client().Retain(t.Context(), "/a", 5, 0))
	must.In(t).Get(c.Client().Txn().Then(client.Put("/a", []byte("brief")), client.DeleteRange(client.Interval("/a", ""))).Commit(t.Context()))
	check := func(when string) {
		t.Helper()
		code, stdout, stderr := run(t, "", "log", "--server", c.URL(), "-p", "--limit", "1", "/a")
		if code != 0 || !strings.Contains(stdout, "\n-brief\n") || strings.Contains(stdout, "no longer stored") {
			t.Errorf("%s the compaction: exit code %d:\n%s%s", when, code, stdout, stderr)
		}
	}
	check("before")
	later := must.In(t).Get(c.Client().Txn().Then(client.Put("/b", nil)).Commit(t.Context()))
	must.In(t).Get(c.Client().Compact(t.Context(), later.Revision, false))
	check("after")
}
