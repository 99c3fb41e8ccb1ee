package files

import (
	"fmt"
	"maps"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestExec(t *testing.T) {
	f := single(t)
	f.put(tree{"/app/db/host": "$(echo x) 'y'", "/app/ld/library/path": "/none", "/app/kvorum/server": "x"})
	const script = `printf '%s|' "$DB_HOST" "$LD_LIBRARY_PATH" "$1"; exit 7`
	inherited := os.Getenv("LD_LIBRARY_PATH")
	if out := f.run(7, "ignoring the keys for KVORUM_SERVER, LD_LIBRARY_PATH", "exec", "/app", "--", "sh", "-c", script, "sh", "-5"); out != "$(echo x) 'y'|"+inherited+"|-5|" {
		t.Error(out)
	}
	if out := f.run(7, "", "exec", "/app/", "--restart", "--allow-variable", "LD_LIBRARY_PATH", "--", "sh", "-c", script); out != "$(echo x) 'y'|/none||" {
		t.Error(out)
	}
	f.run(1, "--allow-empty", "exec", "/none/", "--", "true")
	f.run(0, "", "exec", "/none/", "--allow-empty", "--", "true")
	f.run(1, "cannot start the command", "exec", "/app/", "--", "./none")
}

// idle keeps a shell running until it is terminated.
const idle = "; while :; do sleep 0.05; done"

func TestExecRestart(t *testing.T) {
	f := single(t)
	f.put(tree{"/app/a": "1", "/app/b": "1"})
	p := f.background(f.kvorum("exec", "/app/", "--restart", "--", "sh", "-c", `trap 'echo -n "stop " >>runs; exit' TERM; echo -n "$A$B " >>runs`+idle))
	f.awaitFile("runs", "11 ")
	f.put(tree{"/app/a": "1"}) // the same variables
	f.put(tree{"/app/a": "2", "/app/b": "2"})
	f.awaitFile("runs", "11 stop 22 ")
	f.put(tree{"/app/A": "x"})
	p.AwaitLog("both map to the variable A")
	f.replaceCluster()
	p.AwaitLog("there are no variables")
	f.put(tree{"/app/a": "3"})
	f.awaitFile("runs", "11 stop 22 stop 3 ")
	p.Stop(syscall.SIGKILL)
	f.awaitFile("runs", "11 stop 22 stop 3 stop ")
}

func TestWatchInitial(t *testing.T) {
	f := single(t)
	b := f.put(tree{"/w/b": "$(echo x)"})
	a := f.put(tree{"/w/a": "1"})
	printing := f.background(f.kvorum("watch", "--initial", "/w/", "--limit", "3"))
	running := f.background(f.kvorum("watch", "--initial", "/w/", "--limit", "3", "--", "sh", "-c", `echo "$KVORUM_REVISION $KVORUM_EVENT $KVORUM_KEY $(cat)" >>events; cat events`))
	printing.AwaitLog("/w/b")
	running.AwaitLog("/w/b")
	want := fmt.Sprintf("%d put /w/a 1\n%d put /w/b $(echo x)\n%d delete /w/a", a, b, f.put(nil, "/w/a"))
	if printing.Wait() != 0 || running.Wait() != 0 || printing.Log() != want+"\n" || f.read("events") != want+" \n" {
		t.Errorf("the command got:\n%s", f.read("events"))
	}
	if out := f.run(0, "", "watch", "--from", "1", "--limit", "1", "--", "/w/a"); !strings.Contains(out, "put /w/a 1") {
		t.Errorf("a key after --: %s", out)
	}
	f.run(2, "usage", "watch", "/w/a", "/w/b")
}

func (f *fixture) awaitKeys(prefix string, want tree) {
	f.t.Helper()
	f.await(fmt.Sprintf("the keys %q", want), func() bool { return maps.Equal(f.keys(prefix), want) })
}

func TestRegister(t *testing.T) {
	f := single(t)
	registered := tree{"a": "10.0.0.1"}
	f.put(tree{"/r/a": "left by a predecessor"})
	p := f.background(f.kvorum("register", "/r/a", "10.0.0.1", "--ttl", "1h", "--interval", "50ms", "--hook-timeout", "3m", "--check", "test -e healthy",
		"--", "sh", "-c", `echo >>starts`+idle))
	p.AwaitLog("is not registered: --check failed: exit code 1")
	f.write(tree{"healthy": ""})
	f.awaitKeys("/r/", registered)
	f.must(os.Remove(f.path("healthy")))
	f.awaitKeys("/r/", tree{})
	f.write(tree{"healthy": ""})
	f.awaitKeys("/r/", registered)

	f.put(tree{"/r/a": "theirs"})
	p.AwaitLog("another client has overwritten")
	f.equal(f.keys("/r/"), tree{"a": "theirs"})
	f.put(nil, "/r/a")
	f.awaitKeys("/r/", registered)
	f.replaceCluster()
	f.awaitKeys("/r/", registered)

	f.awaitFile("starts", "\n")
	p.Stop(syscall.SIGKILL)
	f.awaitKeys("/r/", tree{}) // long before the lease would expire
}

func TestRegisterEnds(t *testing.T) {
	f := single(t)
	f.run(2, "usage", "register", "/r/a", "two", "true")
	f.run(7, "", "register", "/r/a", "1", "--ttl", "1h", "--", "sh", "-c", "until kvorum get /r/a; do sleep 0.05; done; exit 7")
	f.awaitKeys("/r/", tree{})
	p := f.background(f.kvorum("register", "/r/b", "1", "--ttl", "1h"))
	p.AwaitLog("is registered")
	if code := p.Stop(syscall.SIGTERM); code != 0 {
		t.Errorf("exit code %d", code)
	}
	f.awaitKeys("/r/", tree{})

	f.EnableUsers(harness.User("guest", "guest")...)
	f.run(1, "permission_denied", "register", "/r/c", "1", "--user", "guest:guest", "--", "sleep", "600")
}

// A login that stays refused ends register after 30 s, unless that would stop a command.
func TestRegisterWithRefusedLogin(t *testing.T) {
	f := single(t)
	root := f.EnableUsers(harness.User("app", "first", "root")...)
	f.write(tree{"password": "first"})
	register := func(args ...string) *harness.Process {
		flags := []string{"register", "--user", "app", "--password-file", "password", "--ttl", "1h", "--timeout", "10s"}
		p := f.background(f.kvorum(append(flags, args...)...))
		p.AwaitLog("is registered")
		return p
	}
	alone, supervising := register("/r/a", "1"), register("--interval", "200ms", "/r/b", "1", "--", "sleep", "600")
	f.await("the new password", func() bool {
		_, err := root.ChangeUsers(t.Context(), client.SetLogin(&client.Login{Name: "app", Password: "second"}))
		return err == nil
	})
	if code := alone.Wait(); code != 1 || !strings.Contains(alone.Log(), "kvorum: unauthenticated") {
		t.Errorf("exit code %d: %s", code, alone.Log())
	}
	supervising.AwaitLog("cannot be registered: unauthenticated")
	f.write(tree{"password": "second"})
	f.await("the registration to return", func() bool { return strings.HasSuffix(supervising.Log(), "is registered\n") })
}

func TestCommandUnderALockInheritsTheConnection(t *testing.T) {
	f := single(t)
	f.write(tree{"password": "s3cret"})
	f.run(0, "", "auth", "enable", "--password-file", "password")
	under := func(script string, login ...string) string {
		cmd := f.kvorum(append(login, "--server", f.URLs[0], "lock", "/l", "--", "sh", "-c", script)...)
		cmd.Env = append(cmd.Env, "KVORUM_SERVER=")
		return harness.Output(t, cmd)
	}
	under("cd / && kvorum put /done yes", "--user", "root", "--password-file", "password")
	if env := under("env", "--user", "root:s3cret"); strings.Contains(env, "s3cret") || !strings.Contains(env, "KVORUM_SERVER="+f.URLs[0]) {
		t.Error(env)
	}
}
