package files

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// resource writes a template resource for the file out/NAME.
func (f *fixture) resource(name, settings, template string) {
	f.write(tree{
		"confd/conf.d/" + name + ".toml": fmt.Sprintf("[template]\nsrc = %q\ndest = %q\n%s", name, "out/"+name, settings),
		"confd/templates/" + name:        template,
	})
}

func TestConfd(t *testing.T) {
	f := single(t)
	f.write(tree{"out/b": "old"})
	f.resource("a", "keys = ['/missing']", `{{getv "/missing" "default"}}{{getv "/missing/key"}}`)
	f.resource("b", "prefix = '/c'\nkeys = ['/web', '/db']\nreload_cmd = 'cat out/b >>reloads'", `{{getvs "/web/*"}} {{getv "/db"}} {{exists "/other"}};`)
	f.resource("c", "check_cmd = 'test -s out/b'", `{{fileExists "flag"}}`)
	f.put(tree{"/c/web/x": "1", "/c/db": "1", "/c/other": ""})
	f.run(1, "1 of 3 resources failed", "sync", "--check=", "--reload=", "--confd", "confd", "--once", "--", "", "") // as the systemd unit does
	f.equal(f.files("out"), tree{"b": "[1] 1 false;", "c": "false"})

	p := f.background(f.kvorum("sync", "--confd", "confd", "--interval", "100ms"))
	p.AwaitLog("c is up to date")
	f.put(tree{"/c/web/x": "2", "/c/db": "2"})
	f.awaitFile("reloads", "[1] 1 false;[2] 2 false;")
	f.write(tree{"flag": ""})
	f.awaitFile("out/c", "true")
	f.put(tree{"/missing/key": "!"})
	f.awaitFile("out/a", "default!")

	f.replaceCluster()
	p.AwaitLog("b is unchanged: the store is new")
	f.equal(f.files("out"), tree{"a": "default!", "b": "[2] 2 false;", "c": "true"})
	f.put(tree{"/c/db": "3"})
	f.awaitFile("out/b", "[] 3 false;")
	if code := p.Stop(syscall.SIGTERM); code != 0 {
		t.Errorf("exit code %d", code)
	}
}

// A slow process must not replace the file that another has rendered from newer keys.
func TestConfdInTwoProcesses(t *testing.T) {
	f := single(t)
	f.put(tree{"/a": "1"})
	f.resource("a", "keys = ['/a']\nreload_cmd = 'cat out/a >>reloads'\n"+
		"check_cmd = 'grep 2 {{.src}} || { echo >checking; until [ -e go ]; do sleep 0.05; done; }'", `{{getv "/a"}}`)
	slow := f.background(f.kvorum("sync", "--confd", "confd", "--once", "--hook-timeout", "1h"))
	f.awaitFile("checking", "\n")
	f.put(tree{"/a": "2"})
	f.background(f.kvorum("sync", "--confd", "confd")).AwaitLog("waiting for another kvorum sync")
	f.write(tree{"go": ""})
	if code := slow.Wait(); code != 0 {
		t.Errorf("exit code %d", code)
	}
	f.awaitFile("reloads", "12")
}

// Neither a check that hangs nor a missing permission blocks the resources after it.
func TestConfdIsolatesResources(t *testing.T) {
	f := single(t)
	f.put(tree{"/app/a": "1", "/secret/a": "s"})
	grant := func(prefix string) *client.AuthChange {
		return client.GrantSpan("web", client.MayRead, client.Prefix(prefix))
	}
	f.client = f.EnableUsers(append([]*client.AuthChange{client.AddRole("web"), grant("/app/")}, harness.User("web", "web", "web")...)...)
	f.resource("a", "keys = ['/secret']", `{{getv "/secret/a"}}`)
	f.resource("b", "keys = ['/app']\ncheck_cmd = 'grep 1 {{.src}} || { echo >hanging; sleep 600; }'", `{{getv "/app/a"}}`)
	f.resource("c", "keys = ['/app']", `{{getv "/app/a"}}`)
	p := f.background(f.kvorum("sync", "--confd", "confd", "--hook-timeout", "1h", "--user", "web:web"))
	f.awaitFile("out/c", "1")
	p.AwaitLog("a.toml: retrying: cannot read /secret")
	f.put(tree{"/app/a": "2"})
	f.awaitFile("hanging", "\n")
	f.put(tree{"/app/a": "3"})
	f.awaitFile("out/c", "3")
	_, err := f.client.ChangeUsers(f.ctx, grant("/secret/"))
	f.must(err)
	f.awaitFile("out/a", "s")
	p.Stop(syscall.SIGTERM)
	f.equal(f.files("out"), tree{"a": "s", "b": "1", "c": "3"})
}

// Containers run "until confd -onetime; do sleep 1; done", and then start the server. The store
// is empty here, which must not keep a file that is up to date from counting as such.
func TestConfdStartLoop(t *testing.T) {
	f := single(t)
	f.resource("a", "keys = ['/a']\nreload_cmd = 'cat server.pid >>reloads'", `{{getv "/a" "default"}}`)
	once := []string{"sync", "--confd", "confd", "--once"}
	f.run(1, "reload_cmd failed", once...)
	f.run(0, "its reload is still due", once...)
	f.write(tree{"server.pid": "7"})
	f.run(0, "is up to date", append(once, "--sync-only")...)
	f.equal(tree{"reloads": f.read("reloads")}, tree{"reloads": ""})
	f.background(f.kvorum("sync", "--confd", "confd"))
	f.awaitFile("reloads", "7")
}

func TestConfdSyncOnly(t *testing.T) {
	f := single(t)
	f.resource("a", "check_cmd = 'false'\nreload_cmd = 'false'", "text")
	f.run(0, "a written", "sync", "--confd", "confd", "--once", "--sync-only")
	f.equal(f.files("out"), tree{"a": "text"})
}

func TestConfdReadsResourcesAgain(t *testing.T) {
	f := single(t)
	f.put(tree{"/a": "1", "/b": "b"})
	f.must(os.MkdirAll(f.path("confd/conf.d"), 0o755))
	p := f.background(f.kvorum("sync", "--confd", "confd", "--interval", "50ms"))
	p.AwaitLog("has no template resource")
	const template = `{{getvs "/*"}}`
	f.resource("changed", "keys = ['/a']", template)
	f.resource("removed", "keys = ['/a']", template)
	f.awaitFile("out/changed", "[1]")
	f.awaitFile("out/removed", "[1]")
	f.must(os.Remove(f.path("confd/conf.d/removed.toml")))
	p.AwaitLog("removed.toml: the resource was changed or removed")
	f.put(tree{"/a": "2"})
	f.resource("changed", "keys = ['/a', '/b']", template)
	f.awaitFile("out/changed", "[2 b]")
	p.Stop(syscall.SIGTERM)
	f.equal(f.files("out"), tree{"changed": "[2 b]", "removed": "[1]"})
}

// The daemon writes only after sync has ended.
func TestDaemonOfAReloadKeepsItsOutput(t *testing.T) {
	f := single(t)
	f.put(tree{"/app/a": "1"})
	f.write(tree{"daemon": `for i in $(seq 3600); do [ -e "$1" ] && break; sleep 0.05; done; echo "output of $1"`})
	f.resource("a", "reload_cmd = 'sh daemon first &'", "text")
	for name, args := range (tree{"first": "--confd confd", "second": "/app/ mirror --reload 'sh daemon second &'"}) {
		f.must(f.command("sh", "-c", fmt.Sprintf("kvorum --timeout %v sync --once %s 2>>log && touch %s", patience, args, name)).Run())
		f.await("the output of the daemon", func() bool { return strings.Contains(f.read("log"), "output of "+name) })
	}
}

// A script that reads the output of sync through a pipe must not wait for the daemon, which here
// ends only after that script.
func TestDaemonOfAReloadDoesNotHoldAPipe(t *testing.T) {
	f := single(t)
	f.put(tree{"/app/a": "1"})
	f.write(tree{"daemon": `for i in $(seq 3600); do [ -e "$1" ] && echo "output of $1" && break; sleep 0.05; done`})
	f.resource("a", "reload_cmd = 'sh daemon first &'", "text")
	for name, args := range (tree{"first": "--confd confd", "second": "/app/ mirror --reload 'sh daemon second &'"}) {
		script := fmt.Sprintf("TMPDIR=. kvorum --timeout %v sync --once %s 2>&1 | cat >log && touch %s", patience, args, name)
		f.must(f.command("sh", "-c", script).Run())
		_, rest, found := strings.Cut(f.read("log"), "whose output goes to ")
		if !found {
			t.Fatalf("sync does not name the daemon's output: %s", f.read("log"))
		}
		f.awaitFile(strings.Fields(rest)[0], "output of "+name+"\n")
	}
}
