package files

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/libs/client"
)

func TestNothingMatches(t *testing.T) {
	f := single(t)
	f.must(f.client.Retain(f.ctx, "/app/", 5, 0))
	good := fmt.Sprint(f.put(tree{"/app/db": "good", "/gone/a": "1"}))
	last := f.put(tree{"/app/db": "bad"}, "/gone/a")
	for _, c := range []struct {
		line   string
		code   int
		stderr string
	}{
		{"revert /app --to " + good, 3, "nothing matches the key /app: did you mean /app/?"},
		{"revert /gone --to " + good, 3, "did you mean /gone/?"},
		{"revert /none/ --to " + good, 3, "nothing matches the prefix /none/\n"},
		{"revert /gone/ --to " + fmt.Sprint(last), 0, "no changes\n"},
		{"del /app", 3, "did you mean --prefix /app/?"},
		{"del /app/*", 3, "did you mean --prefix /app/?"},
		{"del app/db", 3, "did you mean /app/db?"},
		{"del --prefix /app/db/", 3, "did you mean the single key /app/db?"},
		{"del /ap", 0, "nothing matches the key /ap\n"},
		{"del --prefix --dry-run /none/", 0, "nothing matches the prefix /none/\n"},
		{"retain /app --purge --compact", 3, "did you mean /app/?"},
		{"retain /app --remove", 3, "did you mean /app/?"},
		{"retain /none/", 0, "no rule overlaps"},
		{"get /app/", 3, "did you mean --prefix /app/?"},
		{"list app/", 0, "nothing matches the prefix app/: did you mean /app/?"},
		{"log /gone", 0, "did you mean /gone/?"},
		{"history /app", 0, "did you mean /app/?"},
		{"diff --key /app " + good, 0, "did you mean /app/?"},
		{"dump /app/db", 3, "did you mean the single key /app/db?"},
		{"exec app -- true", 1, "did you mean /app/?"},
	} {
		f.run(c.code, c.stderr, strings.Fields(c.line)...)
	}
	f.background(f.kvorum("watch", "/app")).AwaitLog("nothing matches the key /app yet: did you mean /app/?")
	if out := f.run(0, "1 would be deleted", "del", "--prefix", "--dry-run", "/app/"); out != "/app/db\n" || f.snapshot("/").Revision() != last {
		t.Errorf("revision %d after %d\n%s", f.snapshot("/").Revision(), last, out)
	}
}

func TestUndoCommandWorksAsPrinted(t *testing.T) {
	f := single(t)
	for _, c := range []struct{ key, flag string }{{"/a/", "--prefix=false"}, {"/it's  $(x)", "--prefix"}, {"-b/", "--parts"}} {
		good := f.put(tree{c.key + "k": "good"})
		f.put(tree{c.key + "k": "bad"})
		out, err := f.kvorum("--server", f.URLs[0], "revert", c.flag, "--any-prefix", "--to", fmt.Sprint(good), "--", c.key).CombinedOutput()
		f.must(err)
		f.equal(f.keys(c.key), tree{"k": "good"})
		_, undo, _ := strings.Cut(string(out), "to undo this, use ")
		if out, err := f.command("bash", "-c", "KVORUM_SERVER=not-a-url:: "+undo).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", undo, err, out)
		}
		f.equal(f.keys(c.key), tree{"k": "bad"})
	}
}

func TestDryRunFailsLikeTheRealRun(t *testing.T) {
	f := single(t)
	empty := fmt.Sprint(f.put(tree{"/other": ""}))
	many, _ := numbered(200)
	f.write(tree{"many.env": many, "one.env": "A=1"})
	f.run(1, "more than 128 operations", "apply", "many.env", "/p/", "--dry-run")
	f.run(0, "", "apply", "many.env", "/p/", "--dry-run", "--parts", "--prune")
	f.equal(f.keys("/p/"), tree{})
	f.run(0, "", "apply", "many.env", "/p/", "--parts")
	f.run(1, "more than 128 operations", "revert", "/p/", "--to", empty, "--dry-run")
	f.run(0, "", "revert", "/p/", "--to", empty, "--dry-run", "--parts")
	if n := len(f.keys("/p/")); n != 200 {
		t.Errorf("%d keys are left", n)
	}
	f.enableUsers(client.MayRead)
	for _, line := range []string{"apply one.env /p/", "del --prefix /p/"} {
		f.run(1, "permission_denied", strings.Fields(line+" --dry-run --user app:app")...)
	}
	for _, line := range []string{"apply one.env /p/ --diff", "revert /p/K1 --dry-run --to " + empty} {
		if out := f.run(0, "", strings.Fields(line+" --user app:app")...); !strings.Contains(out, " /p/") {
			t.Errorf("%s: %q", line, out)
		}
	}
}
