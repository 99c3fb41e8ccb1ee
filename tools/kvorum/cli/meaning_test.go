package cli_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/kvorumtest"
	"github.com/kvorum/kvorum/tools/kvorum/cli"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

func TestApplyWarnsOfNewKeysThatCannotBeFiles(t *testing.T) {
	t.Setenv("KVORUM_SERVER", kvorumtest.Start(t).URL())
	for _, c := range []struct{ flags, source, warning string }{
		{"--escape-slashes", `{"/api": "1", "a": "1"}`, ""},
		{"--diff", `{"/api": "1"}`, `because the key "/app//api" cannot be a file`},
		{"--diff", `{"a": {"b": "1"}}`, `because the key "/app/a" cannot be both a file and the directory of "/app/a/b"`},
		{"--diff --prune", `{"a": {"b": "1"}}`, ""},
	} {
		code, _, stderr := run(t, c.source, strings.Fields("apply --format json - /app/ "+c.flags)...)
		if code != 0 || !strings.Contains(stderr, c.warning) || strings.Contains(stderr, "warning") != (c.warning != "") {
			t.Errorf("%s %s: exit code %d, stderr %q", c.flags, c.source, code, stderr)
		}
	}
	if _, stdout, stderr := run(t, "", "dump", "--format", "yaml", "--escape-slashes", "/app/"); stdout != "\"/api\": \"1\"\na: \"1\"\n" {
		t.Errorf("stdout %q, stderr %q", stdout, stderr)
	}
}

func TestPutWarnsOfASubjectAsKey(t *testing.T) {
	t.Setenv("KVORUM_SERVER", kvorumtest.Start(t).URL())
	for key, warns := range map[string]bool{"db.primary": true, "/db/primary": false, "/hosts/10.0.0.1": false} {
		code, _, stderr := run(t, "", "put", key, "x")
		if code != 0 || strings.Contains(stderr, `the key of that subject is "/db/primary"`) != warns || (stderr != "") != warns {
			t.Errorf("%s: exit code %d, stderr %q", key, code, stderr)
		}
	}
}

func TestScriptsSeeTheVerdict(t *testing.T) {
	code, stdout, stderr := run(t, "", "status", "-o", "json", "--server", fake(t))
	lines := strings.Split(strings.TrimSpace(stdout), "\n")
	if code != 0 || len(lines) != 2 || !strings.Contains(stderr, "kvorum: Degraded: node-2 is damaged") {
		t.Fatalf("exit code %d, stdout %q, stderr %q", code, stdout, stderr)
	}
	for _, line := range lines {
		var member struct {
			Node, Verdict string
			Findings      []struct{ Level, Summary string }
		}
		must.OK(t, json.Unmarshal([]byte(line), &member))
		if member.Node == "" || len(member.Findings) == 0 || member.Verdict != member.Findings[0].Level || !strings.Contains(stderr, member.Findings[0].Summary) {
			t.Error(line)
		}
	}
}

func TestStatusInAPipeHasOneLinePerMember(t *testing.T) {
	code, stdout, stderr := run(t, "", "status", "--server", kvorumtest.Start(t).URL())
	if code != 0 || strings.Count(stdout, "\n") != 2 {
		t.Errorf("exit code %d, stdout %q, stderr %q", code, stdout, stderr)
	}
}

func TestExportRefusesStdout(t *testing.T) {
	if code, stdout, stderr := run(t, "", "export", "etcd", "-"); code != cli.ExitUsage || !strings.Contains(stderr, "name a file") {
		t.Errorf("exit code %d, stdout %q, stderr %q", code, stdout, stderr)
	}
}

func TestBinaryOutputRefusesATerminal(t *testing.T) {
	s := newStore(t)
	s.values["/k"] = []byte("\xff\x00")
	for _, line := range []string{"snapshot save -", "snapshot save --serializable -", "get --raw /k"} {
		if code, lines := shown(t, 80, "", s.url, strings.Fields(line)...); code != cli.ExitUsage || len(lines) != 1 || !strings.Contains(lines[0], " -T ") {
			t.Errorf("%s: exit code %d, %q", line, code, lines)
		}
	}
}

func TestSaveReportsTheSizeOfTheFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "backup")
	_, stdout, stderr := run(t, "", "snapshot", "save", file, "--server", kvorumtest.Start(t).URL())
	if size := subcommand.Size(uint64(must.In(t).Get(os.Stat(file)).Size())); !strings.Contains(stdout, " in "+size+" ") {
		t.Errorf("the file has %s; stdout %q, stderr %q", size, stdout, stderr)
	}
}
