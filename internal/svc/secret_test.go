package svc

import (
	"io/fs"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"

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

func TestWarningAboutTheSecretFilesMode(t *testing.T) {
	user, group := uint32(os.Geteuid()), uint32(os.Getegid())
	for name, c := range map[string]struct {
		mode     fs.FileMode
		uid, gid uint32
		warned   bool
	}{
		"private":                         {0o600, user, group, false},
		"shared with the services' group": {0o640, user, group + 1, false},
		"readable by the default group":   {0o640, user, group, true},
		"readable by everybody":           {0o644, user, group + 1, true},
		"of another owner":                {0o644, user + 1, group, false},
	} {
		files := fstest.MapFS{"secret": {Mode: c.mode, Sys: &syscall.Stat_t{Uid: c.uid, Gid: c.gid}}}
		if warned := ownedAndOpen(must.In(t).Get(files.Stat("secret"))); warned != c.warned {
			t.Errorf("%s: warned is %v", name, warned)
		}
	}
}
