package cli_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/kvorumtest"
)

func TestDu(t *testing.T) {
	cluster := kvorumtest.Start(t, kvorumtest.User("reader", "secret", "/a/"), kvorumtest.User("partial", "secret", "/to"))
	ctx, c := t.Context(), cluster.Client()
	for _, put := range [][2]string{{"/a/x/1", "1234"}, {"/a/y", "123456789012"}, {"/b/gone", strings.Repeat("v", 93)}, {"/top", "1"}} {
		must.In(t).Get(c.Put(ctx, put[0], []byte(put[1])))
	}
	must.In(t).Get(c.Delete(ctx, "/b/gone"))
	du := func(user, args string) (int, string, string) {
		code, stdout, stderr := run(t, "", append([]string{"--server", cluster.URL(), "--user", user, "du"}, strings.Fields(args)...)...)
		return code, strings.Join(strings.Fields(stdout), " "), stderr
	}
	const root, heading = "root:" + kvorumtest.RootPassword, "NAME KEYS LIVE HISTORY RETAINED "
	for _, step := range []struct{ user, args, stdout, stderr string }{
		{root, "", heading + "/b/ 0 0 B 100 B 0 B /a/ 2 26 B 0 B 0 B /top 1 5 B 0 B 0 B (total) 3 31 B 100 B 0 B", ""},
		{root, "--limit 1 --depth 2", heading + "/b/gone 0 0 B 100 B 0 B (3 more) 3 31 B 0 B 0 B (total) 3 31 B 100 B 0 B", ""},
		{root, "/a/ --depth 0 -o json", `{"name":"/a/","folder":true,"keys":"2","live_bytes":"26","history_bytes":"0","retained_bytes":"0"}`, ""},
		{root, "/a/ --limit 1 -o json", `{"name":"/a/y","keys":"1","live_bytes":"16","history_bytes":"0","retained_bytes":"0"}`, "1 largest of 2"},
		{root, "/none/", heading + "(total) 0 0 B 0 B 0 B", "nothing matches"},
		{"reader:secret", "/a/", heading + "/a/y 1 16 B 0 B 0 B /a/x/ 1 10 B 0 B 0 B (total) 2 26 B 0 B 0 B", ""},
		{"reader:secret", "", "", "you may read /a/"},
		{"reader:secret", "/a", "", "permission_denied"},
	} {
		if code, stdout, stderr := du(step.user, step.args); (code == 0) != (stdout != "") || stdout != step.stdout || !contains(stderr, step.stderr) {
			t.Errorf("%+v: exit code %d\nstdout %s\nstderr %s", step, code, stdout, stderr)
		}
	}

	if _, _, stderr := du("partial:secret", ""); strings.Contains(stderr, "--prefix") {
		t.Errorf("the hint has a flag that du lacks: %s", stderr)
	}

	// Long names fill several pages, and folders continue from one to the next.
	for folder := range 100 {
		txn := c.Txn()
		for key := range 2 {
			txn.Then(client.Put(fmt.Sprintf("/wide/%04000d/%d", folder, key), nil))
		}
		must.In(t).Get(txn.Commit(ctx))
	}
	if _, stdout, stderr := du(root, "/wide/ --limit 1"); !strings.Contains(stdout, "(99 more) 198 ") {
		t.Errorf("stdout ends with %s, stderr %s", stdout[max(len(stdout)-100, 0):], stderr)
	}
}
