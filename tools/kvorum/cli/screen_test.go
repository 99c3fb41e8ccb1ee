package cli_test

import (
	"context"
	"io"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"golang.org/x/sys/unix"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tools/kvorum/cli"
)

// shown runs a command line on a terminal of so many columns, and answers what it asks.
func shown(t *testing.T, width uint16, answer, url string, args ...string) (code int, lines []string) {
	t.Helper()
	keys, screen := terminal(t)
	must.OK(t, unix.IoctlSetWinsize(int(screen.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 99, Col: width}))
	must.OK(t, must.Err(keys.WriteString(answer)))
	text := make(chan string)
	go func() {
		all, _ := io.ReadAll(keys) // its end is an error here
		text <- string(all)
	}()
	code = cli.Main(context.Background(), append([]string{"--server", url}, args...), cli.Streams{In: screen, Out: screen, Err: screen})
	screen.Close()
	return code, strings.Split(strings.TrimSpace(strings.ReplaceAll(<-text, "\r\n", "\n")), "\n")
}

// TestTablesFit: on a terminal, and nothing is cut elsewhere.
func TestTablesFit(t *testing.T) {
	s := newStore(t)
	s.values["/long"] = []byte(strings.Repeat("0123456789", 40))
	s.values["/json"] = []byte("{\n  \"a\": [1, \"ü\"]\n}\n")
	s.values["/wide"] = []byte(strings.Repeat("語", 100))
	for _, width := range []uint16{50, 80, 200} {
		_, lines := shown(t, width, "", s.url, "list")
		if len(lines) != 4 || !strings.Contains(lines[1], ` {"a":[1,"ü"]} `) || !strings.Contains(lines[2], "…  2 ") || !strings.Contains(lines[3], "語…") {
			t.Errorf("%d columns:\n%s", width, strings.Join(lines, "\n"))
		}
		for _, l := range lines {
			if n := utf8.RuneCountInString(l) + strings.Count(l, "語"); n > int(width) {
				t.Errorf("%d columns of %d: %s", n, width, l)
			}
		}
	}
	// A long value must not widen the lines of all others either.
	if _, stdout, _ := s.run(nil, "list"); !strings.Contains(stdout, string(s.values["/long"])+" ") || strings.Contains(stdout, "…") || strings.Index(stdout, "\n") > 150 {
		t.Errorf("in a pipe:\n%s", stdout)
	}
	url := fake(t)
	for _, l := range func() []string { _, lines := shown(t, 40, "", url, "status"); return lines }() {
		if utf8.RuneCountInString(l) > 40 && !strings.HasPrefix(l, "  https://") { // a broken link could not be opened
			t.Errorf("status is too wide: %s", l)
		}
	}
}

// TestNothingIsObeyed: no byte of a key or value reaches the terminal as a command.
func TestNothingIsObeyed(t *testing.T) {
	s := newStore(t)
	s.values["/k"] = []byte("a\x1b[2J\x07\u009b1m\u202e\x9b\rb\tc\r\nd")
	for _, line := range []string{"get /k", "get --raw /k", "get -o json /k", "list", "get -o table /k", "get /k /\x1b[2J", "get /\x1b]0;x\x07", "\x1b[2J"} {
		_, lines := shown(t, 80, "", s.url, strings.Split(line, " ")...)
		if text := strings.Join(lines, "\n"); strings.ContainsAny(strings.ReplaceAll(text, "\r\n", "\n"), "\x1b\x07\u009b\u202e\r") || !utf8.ValidString(text) {
			t.Errorf("%q: %q", line, text)
		}
	}
	if _, lines := shown(t, 80, "", s.url, "get", "/k"); lines[0] != `a\u001b[2J\u0007\u009b1m\u202e\x9b\u000db`+"\tc\r" {
		t.Errorf("%q", lines)
	}
}

func TestKeysAreNeverTruncated(t *testing.T) {
	keys := []string{"/a", strings.Repeat("/long", 7) + "1", strings.Repeat("/long", 7) + "2", strings.Repeat("/long", 30) + "1", strings.Repeat("/long", 30) + "2"}
	s := newStore(t, keys...)
	s.values["/a"] = []byte(strings.Repeat("v", 200))
	_, lines := shown(t, 80, "", s.url, "list")
	for _, key := range keys {
		if !slices.ContainsFunc(lines, func(l string) bool {
			return l == key || strings.HasPrefix(l, key+" ") && utf8.RuneCountInString(l) <= 80
		}) {
			t.Errorf("%s is missing from\n%s", key, strings.Join(lines, "\n"))
		}
	}
}
