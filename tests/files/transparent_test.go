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

// enableUsers gives the user app an access to /p/ through the role app, and returns root's client.
func (f *fixture) enableUsers(access client.Access) *client.Client {
	role := []*client.AuthChange{client.AddRole("app"), client.GrantSpan("app", access, client.Prefix("/p/"))}
	return f.EnableUsers(append(role, harness.User("app", "app", "app")...)...)
}

func TestSignalsAndStopping(t *testing.T) {
	f := single(t)
	f.put(tree{"/p/a": "1"})
	for _, mode := range [][]string{{"exec", "--restart", "/p/"}, {"register", "/r/a", "v"}} {
		name := mode[0]
		start := func(timeout, script string) *harness.Process {
			f.write(tree{name: ""})
			p := f.background(f.kvorum(append(mode, "--stop-timeout", timeout, "--", "sh", "-c", script, name)...))
			f.awaitFile(name, "up ")
			return p
		}
		// The worker dies of any signal. It ends with 5 when the server tells it to.
		p := start("1h", `(until [ -e $0.stop ]; do sleep 0.05; done; exit 5) &
			for s in QUIT USR1 USR2 ALRM TTIN WINCH; do trap "echo -n '$s ' >>$0" $s; done
			trap 'touch $0.stop; wait $!; exit $?' TERM; echo -n "up " >>$0`+idle)
		want := "up "
		for signal, sig := range map[string]syscall.Signal{"QUIT": syscall.SIGQUIT, "USR1": syscall.SIGUSR1, "USR2": syscall.SIGUSR2, "ALRM": syscall.SIGALRM, "TTIN": syscall.SIGTTIN, "WINCH": syscall.SIGWINCH} {
			p.Signal(sig)
			want += signal + " "
			f.awaitFile(name, want)
		}
		if code := p.Stop(syscall.SIGTERM); code != 5 {
			t.Errorf("%s: the worker's exit code is %d", name, code)
		}
		p = start("50ms", `trap '' TERM; trap 'echo -n INT >>$0' INT; echo -n "up " >>$0`+idle)
		p.Signal(syscall.SIGINT)
		f.awaitFile(name, "up INT")
		if code := p.Stop(syscall.SIGTERM); code != 128+int(syscall.SIGKILL) {
			t.Errorf("%s: exit code %d after the timeout", name, code)
		}
	}
}

func TestExecWithSeveralPrefixes(t *testing.T) {
	f := single(t)
	f.put(tree{"/base/a": "1", "/base/http_proxy": "base"})
	f.run(1, `no variables below "/app/"`, "exec", "/base/", "/app/", "--wait", "1ms", "--", "true")
	f.run(2, "put another -- before the command", "exec", "/base/", "printenv", "--", "A")
	if out := f.run(0, "", "exec", "/base/", "--", "printenv", "--", "A"); out != "1\n" {
		t.Errorf("a command with its own --: %q", out)
	}
	p := f.background(f.kvorum("exec", "/base", "/app", "--keep-case", "--wait", "1h", "--restart", "--", "sh", "-c", `echo -n "$a$http_proxy " >>runs`+idle))
	p.AwaitLog("waiting: there are no variables")
	f.put(tree{"/app/http_proxy": "x"})
	f.awaitFile("runs", "1x ")
	f.put(tree{"/base/a": "2", "/app/http_proxy": "y"})
	f.awaitFile("runs", "1x 2y ")
}

func TestExecKeepsRunningUntilItCanRestart(t *testing.T) {
	f := single(t)
	f.put(tree{"/app/a": "1"})
	f.must(os.Symlink("/bin/sh", f.path("sh")))
	p := f.background(f.command("sh", "-c", `ulimit -s 4096; exec kvorum exec /app/ --timeout 3m --restart -- ./sh -c 'echo -n "$A " >>runs`+idle+`'`))
	f.awaitFile("runs", "1 ")
	large, names := tree{}, []string{}
	for i := range 12 {
		names = append(names, fmt.Sprint("/app/large", i))
		large[names[i]] = strings.Repeat("x", 120<<10)
	}
	f.put(large)
	p.AwaitLog("the command is not restarted: too_large")
	f.must(os.Rename(f.path("sh"), f.path("moved")))
	f.put(tree{"/app/a": "2"}, names...)
	p.AwaitLog("the command is not restarted yet")
	f.must(os.Rename(f.path("moved"), f.path("sh")))
	f.awaitFile("runs", "1 2 ")
}

func TestPermissionReturns(t *testing.T) {
	f := single(t)
	f.put(tree{"/p/env/a": "1"})
	f.client = f.enableUsers(client.MayReadWrite)
	execution := f.background(f.kvorum("exec", "/p/env/", "--restart", "--user", "app:app", "--", "sh", "-c", `echo -n "$A " >>runs`+idle))
	registration := f.background(f.kvorum("register", "/p/r/a", "v", "--interval", "50ms", "--ttl", "1h", "--user", "app:app"))
	f.awaitFile("runs", "1 ")
	registration.AwaitLog("is registered")
	f.run(0, "", "user", "revoke", "app", "app", "--user", "root:root")
	execution.AwaitLog("permission_denied")
	registration.AwaitLog("permission_denied")
	f.put(tree{"/p/env/a": "2"}, "/p/r/a")
	f.run(0, "", "user", "grant", "app", "app", "--user", "root:root")
	f.awaitFile("runs", "1 2 ")
	f.awaitKeys("/p/r/", tree{"a": "v"})
}

func TestRegisterAfterRestore(t *testing.T) {
	f := single(t)
	f.putEphemeral("/r/a", "earlier run", f.lease())
	f.run(0, "", "snapshot", "save", "backup")
	f.background(f.kvorum("register", "/r/a", "current", "--interval", "50ms", "--ttl", "1h")).AwaitLog("is registered")
	f.Nodes[0].Restore(f.path("backup"))
	f.Nodes[0].Start()
	f.awaitKeys("/r/", tree{"a": "current"})
}
