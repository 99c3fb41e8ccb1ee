package files

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestSync(t *testing.T) {
	f := single(t)
	f.write(tree{"out/foreign": "x"})
	f.put(tree{"/s/a": "1", "/s/d/b": "1"})
	p := f.background(f.kvorum("sync", "/s/", "out", "--check", `test -e "$KVORUM_DIR/a" && ! grep -r bad "$KVORUM_DIR"`, "--reload", `echo $(cat "$KVORUM_DIR/a") >>reloads`))
	f.awaitFile("reloads", "1\n")
	f.run(1, "another kvorum sync", "sync", "/other/", "out", "--once")

	f.put(tree{"/s/a": "1"}) // the same output
	f.put(tree{"/s/a": "2", "/s/d": "$(touch injected)", "/s/e": ""}, "/s/d/b")
	f.awaitFile("reloads", "1\n2\n")
	good := tree{"foreign": "x", "a": "2", "d": "$(touch injected)", "e": ""}
	f.equal(f.files("out"), good)

	for key, why := range map[string]string{"f": "--check failed", "../x": "reserved", "a/b": "both a file and the directory", "foreign/x": `"foreign" is a file`} {
		f.put(tree{"/s/a": "3", "/s/" + key: "bad\x1b[2J"})
		p.AwaitLog(why)
		f.equal(f.files("out"), good)
		f.put(tree{"/s/a": "2"}, "/s/"+key)
	}
	f.replaceCluster()
	p.AwaitLog("there are no keys")
	f.equal(f.files("out"), good)
	f.put(tree{"/s/a": "4"})
	f.awaitFile("reloads", "1\n2\n4\n")
	f.equal(f.files("out"), tree{"foreign": "x", "a": "4"})
	if code := p.Stop(syscall.SIGTERM); code != 0 || strings.Contains(p.Log(), "\x1b") {
		t.Errorf("exit code %d, or an escape in the output", code)
	}

	f.put(nil, "/s/a")
	f.run(1, "--allow-empty", "sync", "/s/", "out", "--once")
	f.equal(f.files("out"), tree{"foreign": "x", "a": "4"})
	f.run(0, "1 deleted", "sync", "/s/", "out", "--once", "--allow-empty")
	f.equal(f.files("out"), tree{"foreign": "x"})
}

func TestSyncOwesReload(t *testing.T) {
	f := single(t)
	f.put(tree{"/s/a": "1"})
	p := f.background(f.kvorum("sync", "/s/", "out", "--reload", "echo >reloading; while [ -e reloading ]; do sleep 0.05; done"))
	f.awaitFile("reloading", "\n")
	p.Stop(syscall.SIGKILL)
	f.must(os.Remove(f.path("reloading")))
	f.run(1, "--reload failed: exit code 9", "sync", "/s/", "out", "--once", "--reload", "exit 9")

	f.Nodes[0].Kill()
	f.run(1, "cannot connect", "sync", "/s/", "out", "--once", "--timeout", "50ms", "--reload", "echo >>reloads")
	f.equal(tree{"a": f.read("out/a"), "reloads": f.read("reloads")}, tree{"a": "1", "reloads": "\n"})
	p = f.background(f.kvorum("sync", "/s/", "out", "--timeout", "1s", "--reload", "test -e ok || ! touch ok && cat out/a >>reloads"))
	p.AwaitLog("retrying")
	f.Nodes[0].Start()
	p.AwaitLog("0 written")
	f.put(tree{"/s/a": "2"})
	f.awaitFile("reloads", "\n2") // at the second attempt

	f.must(os.Rename(f.path("out"), f.path("moved")))
	f.put(tree{"/s/a": "3"})
	p.AwaitLog("removed or replaced")
	if p.Wait() != 1 {
		t.Error("sync continues without its directory")
	}
}

func TestSyncModeAndOwner(t *testing.T) {
	f := single(t)
	f.write(tree{"out/a": "old"})
	uid, gid, other := os.Getuid(), os.Getgid(), os.Getuid()
	if uid == 0 {
		uid, gid, other = 1234, 2345, 3456
	}
	f.must(os.Chown(f.path("out/a"), uid, gid))
	f.must(os.Chmod(f.path("out/a"), 0o460))
	f.put(tree{"/s/a": "new"})
	expect := func(mode os.FileMode, uid int) {
		t.Helper()
		info, err := os.Stat(f.path("out/a"))
		f.must(err)
		if stat := info.Sys().(*syscall.Stat_t); info.Mode() != mode || int(stat.Uid) != uid || int(stat.Gid) != gid || f.read("out/a") != "new" {
			t.Errorf("mode %v, owner %d:%d", info.Mode(), stat.Uid, stat.Gid)
		}
	}
	f.run(0, "", "sync", "/s/", "out", "--once")
	expect(0o460, uid)
	f.run(0, "", "sync", "/s/", "out", "--once", "--mode", "0666", "--owner", fmt.Sprint(other))
	expect(0o666, other)
	f.run(2, "--mode", "sync", "/s/", "out", "--mode", "4755")
	f.run(2, "there is no user", "sync", "/s/", "out", "--owner", "no such user")
}

func TestTemplates(t *testing.T) {
	f := single(t)
	f.put(tree{"/t/name": "<a>\n", "/t/list/x": `{"port": 1.10, "w": null}`, "/t/list/y": `{"port": 80, "w": 0}`, "/t/listing": ""})
	f.write(tree{"good": `{{get "name" | trim}} {{get "/t/name" | toJSON}} {{lookup "none" | default "d"}}` +
		`{{range list "list"}}{{$v := json .Value}} {{.Key}}:{{$v.port}}:{{$v.w | default 1}}:{{index $v "z" | default "-"}}{{end}}`})
	want := tree{"sub/a.conf": `<a> "<a>\n" d x:1.10:1:- y:80:0:-`}
	f.run(0, "", "sync", "/t/", "out", "--once", "--template", "good:sub/a.conf")
	f.equal(f.files("out"), want)
	for text, why := range map[string]string{
		`{{get "none"}}`:   `required key "/t/none"`,
		`{{get "/other"}}`: "not below the prefix",
		`{{if true}}{{(json (get "list/x")).w}}{{end}}`: "null or missing",
		`{{(json (get "list/x")).w | printf "%s"}}`:     "null or missing",
		`{{(json (get "list/x")).z}}`:                   `no entry for key "z"`,
		`{{json (get "name")}}`:                         "not JSON",
		"{{range list \"none\"}}x{{end}}\n":             "would be empty",
		"\n{{end}}":                                     "bad:2",
	} {
		f.write(tree{"bad": text})
		f.run(1, why, "sync", "/t/", "out", "--once", "--template", "good:b.conf", "--template", "bad:sub/a.conf")
	}
	f.run(2, "inside", "sync", "/t/", "out", "--once", "--template", "good:../a.conf")
	f.equal(f.files("out"), want)
	f.run(0, "", "sync", "/t/", "--once", "--template", "good:out/b.conf")
	want["b.conf"] = want["sub/a.conf"]
	f.equal(f.files("out"), want)
}

func TestSyncOpensItsDirectoriesLater(t *testing.T) {
	f := single(t)
	f.put(tree{"/app/db/host": "a"})
	f.run(0, "", "sync", "/app/", "conf", "--once")
	f.run(0, "", "sync", "/app/", "conf", "--once", "--mode", "640")
	for name, want := range map[string]os.FileMode{"conf": 0o750, "conf/db": 0o750, "conf/.kvorum-sync": 0o700} {
		must.Equal(t, must.In(t).Get(os.Stat(f.path(name))).Mode().Perm(), want)
	}
}
