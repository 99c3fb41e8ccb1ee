package cli_test

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/libs/kvorumtest"
)

func TestDoubtfulNamesAreAcceptedWithAWarning(t *testing.T) {
	t.Parallel()
	c := kvorumtest.Start(t)
	for _, tt := range []struct{ args, warning string }{
		{"user|add|dave |--no-password", `"dave " ends with white space`},
		{"role|add| shop", `" shop" begins with white space`},
		{"role|grant| shop|read|/shop/*", "not a wildcard"},
		{"quota|set| /shop/|--bytes|1.5 GiB", "begins with white space"},
		{"retain| /shop/|--versions|2|--for|2 weeks", "begins with white space"},
		{"retain|/shop/|--versions|2", ""},
	} {
		code, _, stderr := run(t, "", append(strings.Split(tt.args, "|"), "--server", c.URL())...)
		if code != 0 || !strings.Contains(stderr, tt.warning) || strings.Contains(stderr, "warning") != (tt.warning != "") {
			t.Errorf("%s: exit code %d: %s", tt.args, code, stderr)
		}
	}
}
