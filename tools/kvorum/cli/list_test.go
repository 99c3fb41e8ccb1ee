package cli_test

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/kvorumtest"
)

func TestListFolders(t *testing.T) {
	cluster := kvorumtest.Start(t)
	for _, key := range []string{"/a", "/a/x/1", "/a/y", "/b/z"} {
		must.In(t).Get(cluster.Client().Put(t.Context(), key, []byte("v")))
	}
	for args, want := range map[string]string{
		"":                    "KEY VALUE MOD CREATE VERSION /a v 2 2 1 /a/ (folder) - - - /b/ (folder) - - -",
		"--keys /a/":          "/a/x/ /a/y",
		"--keys --limit 2":    "/a /a/",
		"--keys --revision 3": "/a /a/",
		"-o json /b":          `{"key":"/b/","folder":true}`,
		"--count":             "",
		"--at 3":              "",
	} {
		code, stdout, stderr := run(t, "", append([]string{"--server", cluster.URL(), "ls", "--folders"}, strings.Fields(args)...)...)
		refused := code != 0 && strings.Contains(stderr, "--folders cannot")
		if strings.Join(strings.Fields(stdout), " ") != want || refused != (want == "") {
			t.Errorf("%s: exit code %d\n%s%s", args, code, stdout, stderr)
		}
	}
}
