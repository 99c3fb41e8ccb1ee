package hook

import (
	"fmt"
	"testing"
	"time"
)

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
