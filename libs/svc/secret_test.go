package svc

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestReadSecrets(t *testing.T) {
	const a, b = "0123456789abcdef", "fedcba9876543210"
	for name, c := range map[string]struct{ content, primary, secondary, err string }{
		"one":               {a + "\n", a, "", ""},
		"two":               {a + "\r\n\r\n " + b + "\r\n", a, b, ""},
		"marks":             {"\ufeff" + a + "\r\n\ufeff" + b, a, b, ""},
		"UTF-16":            {"\xff\xfe" + strings.Join(strings.Split(a+"\r\n", ""), "\x00") + "\x00", a, "", ""},
		"three":             {a + "\n" + b + "\n" + a, "", "", "more than two lines"},
		"short second line": {a + "\nabc==\n", "", "", "second line"},
		"short first line":  {"abc\n" + b, "", "", "3 bytes"},
		"two on one line":   {a + " " + b, "", "", "without spaces"},
	} {
		path := must.TempFile(t, "secret", []byte(c.content))
		primary, secondary, err := ReadSecrets(path)
		if primary != c.primary || secondary != c.secondary || (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%s: %q, %q, %v", name, primary, secondary, err)
		}
	}
}
