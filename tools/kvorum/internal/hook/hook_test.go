package hook

import (
	"fmt"
	"os"
	"testing"
	"time"
)

func TestOutputWithoutADaemonIsRemoved(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	failure := Command{Name: "the reload", Line: "echo why; false", Timeout: time.Hour, Logf: t.Errorf}.Run(t.Context())
	left, err := os.ReadDir(dir)
	if fmt.Sprint(failure) != `the reload failed: exit code 1: "why"` || err != nil || len(left) > 0 {
		t.Errorf("%v; files: %v, %v", failure, left, err)
	}
}

func TestRun(t *testing.T) {
	for _, c := range []struct {
		line    string
		timeout time.Duration
		want    string
	}{
		{`test "$V" = '$(a); b'`, time.Hour, "<nil>"},
		{`printf 'bad\033[2J\n' >&2; exit 7`, time.Hour, `the check failed: exit code 7: "bad\x1b[2J"`},
		{`sleep 600 | sleep 600`, time.Millisecond, "the check failed: killed after 1ms"},
	} {
		if err := (Command{Name: "the check", Line: c.line, Timeout: c.timeout}).Run(t.Context(), "V=$(a); b"); fmt.Sprint(err) != c.want {
			t.Errorf("%s: got %v, want %s", c.line, err, c.want)
		}
	}
}
