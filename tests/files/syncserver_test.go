package files

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/kvorum/kvorum/tests/harness"
)

// unshared runs a script as root of new namespaces.
func (f *fixture) unshared(script string, flags ...string) *harness.Process {
	f.t.Helper()
	flags = append([]string{"--map-root-user", "--mount"}, flags...)
	if out, err := f.command("unshare", append(flags, "true")...).CombinedOutput(); err != nil {
		f.t.Skipf("needs unshare and user namespaces: %v %s", err, out)
	}
	cmd := f.command("unshare", append(flags, "sh", "-ec", script)...)
	cmd.Env = append(cmd.Env, "TIMEOUT=--timeout="+patience.String())
	return f.background(cmd)
}

func TestSyncOnServers(t *testing.T) {
	cluster := single(t)
	run := func(name string, test func(f *fixture)) {
		t.Run(name, func(t *testing.T) {
			f := *cluster
			f.t, f.dir = t, t.TempDir()
			test(&f)
		})
	}

	run("mount points", func(f *fixture) {
		f.write(tree{
			"out/hosts": "", "hosts": "a longer text", "out/sub/x": "", "volume/x": "",
			"confd/conf.d/a.toml": "[template]\nsrc = 't'\ndest = 'out/hosts'\nkeys = ['/m']\nmode = '0600'", "confd/templates/t": `confd {{getv "/m/a"}}`,
		})
		once := func(mount, args string, code int, output string) {
			f.t.Helper()
			p := f.unshared("mount --bind " + mount + "; exec kvorum $TIMEOUT sync --once " + args)
			if got := p.Wait(); got != code || !strings.Contains(p.Log(), output) {
				f.t.Fatalf("exit code %d, want %d and %q", got, code, output)
			}
		}
		expect := func(a, hosts string) {
			f.t.Helper()
			f.equal(tree{"a": f.read("out/a"), "hosts": f.read("hosts")}, tree{"a": a, "hosts": hosts})
		}
		f.put(tree{"/m/a": "1", "/m/hosts": "1"})
		once("hosts out/hosts", "/m/ out", 0, "2 written")
		expect("1", "1")
		f.put(tree{"/m/a": "2", "/m/hosts": "2"})
		once("-o ro hosts out/hosts", "/m/ out", 1, "the files are unchanged")
		f.put(tree{"/m/sub/x": "2"}, "/m/hosts")
		once("volume out/sub", "/m/ out", 1, "run a separate sync")
		expect("1", "1")
		once("hosts out/hosts", "/m/ out", 0, "it is a mount point")
		expect("2", "1")
		once("hosts out/hosts", "--confd confd", 0, "written")
		expect("2", "confd 2")
		if info, err := os.Stat(f.path("hosts")); err != nil || info.Mode() != 0o600 {
			f.t.Errorf("%v, %v", info, err)
		}
	})

	run("mount point on a full disk", func(f *fixture) {
		f.put(tree{"/f/hosts": strings.Repeat("x", 200<<10)})
		f.write(tree{"out/hosts": "", "small/x": ""})
		p := f.unshared(`mount -t tmpfs -o size=64k tmpfs small; echo old >small/hosts; mount --bind small/hosts out/hosts
			kvorum $TIMEOUT sync --once /f/ out || head -c 9 out/hosts >after`)
		p.Wait()
		if !strings.Contains(p.Log(), "no space left") || f.read("after") != "old\n" {
			f.t.Errorf("the file has %q", f.read("after"))
		}
	})

	run("first process", func(f *fixture) {
		f.put(tree{"/z/a": "1"})
		// The orphan has an entry in /proc until it is reaped.
		f.write(tree{"reload": `(sleep 600 & echo $! >pid); kill $(cat pid); while [ -e /proc/$(cat pid) ]; do sleep 0.05; done; exit 7`})
		p := f.unshared(`exec kvorum $TIMEOUT sync --once /z/ out --reload 'sh reload'`, "--pid", "--fork", "--mount-proc", "--kill-child")
		if p.Wait() != 1 || !strings.Contains(p.Log(), "--reload failed: exit code 7") {
			f.t.Error("the orphan was not reaped, or the exit code of the reload was lost")
		}
	})

	run("several prefixes", func(f *fixture) {
		f.write(tree{"t": `{{get "n"}} {{get "/p2/n"}}` + "\n", "out/neighbour": ""})
		args := []string{"sync", "/p1/", "out", "--prefix", "/p2", "--template", "t:both", "--check", `test -e "$KVORUM_DIR/neighbour"`, "--reload", "cat out/both >>reloads"}
		f.put(tree{"/p1/n": "0"})
		f.run(1, `no keys below "/p2/"`, append(args, "--once")...)
		f.background(f.kvorum(args...))
		for n := range 50 {
			f.put(tree{"/p1/n": fmt.Sprint(n), "/p2/n": fmt.Sprint(n)})
			if n%10 == 0 {
				f.awaitFile("out/both", fmt.Sprintln(n, n))
			}
		}
		f.awaitFile("out/both", "49 49\n")
		for line := range strings.Lines(f.read("reloads")) {
			if n := strings.Fields(line); len(n) != 2 || n[0] != n[1] {
				f.t.Errorf("not one revision: %q", line)
			}
		}
		f.put(tree{"/p2/n": "alone"})
		f.awaitFile("out/both", "49 alone\n")
	})

	run("debounce", func(f *fixture) {
		f.put(tree{"/d/a": "1"})
		slow := f.background(f.kvorum("sync", "/d/", "slow", "--debounce", "1h:2h"))
		f.background(f.kvorum("sync", "/d/", "fast", "--debounce", "50ms:100ms"))
		f.awaitFile("slow/a", "1")
		f.awaitFile("fast/a", "1")
		f.put(tree{"/d/a": "2"})
		f.awaitFile("fast/a", "2")
		if code := slow.Stop(syscall.SIGTERM); code != 0 || f.read("slow/a") != "1" {
			f.t.Errorf("exit code %d, content %q", code, f.read("slow/a"))
		}
	})

	run("usage", func(f *fixture) {
		for args, why := range map[string]string{
			"": "usage: kvorum sync PREFIX DIR", "/a/ out --debounce 2s:1s": "want MIN:MAX", "/a/ out --interval 1s": "needs --confd",
			"/a/ out --prefix /b/": "needs --template", "--confd c --reload x": "cannot be used with --confd", "--confd c /a/ out": "DIR cannot be used",
		} {
			f.run(2, why, strings.Fields("sync "+args)...)
		}
		f.equal(f.files("."), tree{})
	})
}
