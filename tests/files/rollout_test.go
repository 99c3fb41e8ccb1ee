package files

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

func (f *fixture) match(output, pattern string) {
	f.t.Helper()
	if !regexp.MustCompile("(?m)" + pattern).MatchString(output) {
		f.t.Fatalf("want %q in:\n%s", pattern, output)
	}
}

// timedOutRollout returns the output of a rollout that must not succeed. It repeats a run that ends before it has read anything.
func (f *fixture) timedOutRollout(args ...string) (output string) {
	f.t.Helper()
	f.await("a rollout to time out", func() bool {
		cmd := f.kvorum(append([]string{"rollout", "/rollout/", "--timeout", "500ms"}, args...)...)
		text, err := cmd.CombinedOutput()
		if output = string(text); err == nil {
			f.t.Fatalf("the rollout has succeeded:\n%s", output)
		}
		return cmd.ProcessState.ExitCode() == 3
	})
	return output
}

func TestRolloutToTwentyServers(t *testing.T) {
	f := single(t)
	f.put(tree{"/app/pool": "10", "/app/debug": "true"})
	servers := make([]*harness.Process, 20)
	name := func(i int) string { return fmt.Sprintf("web-%02d", i) }
	for i := range servers {
		// The test makes a server's check fail or hang with a file.
		check := fmt.Sprintf(`while [ -e %s.hang ]; do sleep 0.1; done; [ ! -e %[1]s.refuse ] || { echo s3cret; exit 7; }`, name(i))
		servers[i] = f.background(f.kvorum("sync", "/app/", name(i), "--check", check, "--reload", "cat $KVORUM_DIR/* >$KVORUM_DIR.runs", "--report", "/rollout/"+name(i)))
	}
	// rollOut checks what each program runs at the moment at which the rollout succeeds.
	rollOut := func(runs string) {
		t.Helper()
		out := f.run(0, fmt.Sprintf("%d of %[1]d servers", len(servers)), "rollout", "/rollout/", "--expect", fmt.Sprint(len(servers)))
		for i := range servers {
			must.Equal(t, f.read(name(i)+".runs"), runs)
			f.match(out, "^"+name(i)+` +applied +revision \d+$`)
		}
	}
	rollOut("true10")

	// A check fails on one server, and passes when sync repeats it.
	f.write(tree{"web-03.refuse": ""})
	second := f.put(tree{"/app/pool": "20"})
	out := f.run(1, "failed on 1 of 20 servers", "rollout", "/rollout/", "--expect", "20")
	f.match(out, fmt.Sprintf(`^web-03 +failed +revision %d: --check: exit code 7; still runs revision \d+$`, second))
	must.Equal(t, strings.Contains(f.keys("/rollout/")["web-03"], "s3cret"), false)
	f.must(os.Remove(f.path("web-03.refuse")))
	f.await("the check to be repeated", func() bool { return !strings.Contains(f.keys("/rollout/")["web-03"], "failed") })
	rollOut("true20")

	// One server lags behind a delete, of which the compaction leaves no trace.
	f.write(tree{"web-19.hang": ""})
	f.put(nil, "/app/debug")
	for i := range servers[:19] {
		f.awaitFile(name(i)+".runs", "20")
	}
	f.run(0, "", "compact", fmt.Sprint(f.put(tree{"/other": ""})))
	f.match(f.timedOutRollout(), fmt.Sprintf(`^web-19 +waiting +revision %d$`, second))

	// It is killed while a rollout waits for it. Without its report, the others are the 19 that this rollout expects.
	proxy := f.before("/app/", servers[19].Kill)
	f.match(f.run(0, "19 of 19 servers", "rollout", "/rollout/", "--expect", "19", "--server", proxy), `^web-19 +gone +`)
	f.must(os.Remove(f.path("web-19.hang")))
	f.match(f.timedOutRollout("--expect", "20"), "19 of 20 servers are current")
	servers = servers[:19]

	f.Nodes[0].Kill()
	f.Fanouts[0].Kill()
	f.Nodes[0].Start()
	f.Fanouts[0].Start()
	f.put(tree{"/app/pool": "30"})
	rollOut("30")

	// A value that is written again changes no file, and counts as applied.
	f.put(tree{"/app/pool": "30"})
	rollOut("30")
	servers[0].Stop(syscall.SIGTERM)
	must.Equal(t, len(f.keys("/rollout/")), 18)
}

func TestRolloutWaitsForTheReload(t *testing.T) {
	f := single(t)
	f.write(tree{"t": `{{get "/db/primary"}} {{get "/common/port"}}`, "refuse": ""})
	f.put(tree{"/db/primary": "a", "/common/port": "1"})
	f.background(f.kvorum("sync", "--key", "/db/primary", "--prefix", "/common/", "conf", "--template", "t:db", "--reload", "test ! -e refuse", "--report", "/rollout/"))
	host := regexp.QuoteMeta(must.In(t).Get(os.Hostname()))
	f.match(f.run(1, "failed on 1 of 1", "rollout", "/rollout/"), "^"+host+` +failed +revision \d+: --reload: exit code 1$`)
	f.put(tree{"/db/primary": "a"}) // the files stay as they are, but their reload is still due
	f.run(1, "failed on 1 of 1", "rollout", "/rollout/")
	f.must(os.Remove(f.path("refuse")))
	f.put(tree{"/db/primary": "b", "/db/primary2": "not followed"})
	f.run(0, "1 of 1", "rollout", "/rollout/")
	must.Equal(t, f.read("conf/db"), "b 1")
}

// After the delete, the store has the keys that the server has last reported as applied, but its files have one more.
func TestRolloutWaitsForTheRemovalOfANewKey(t *testing.T) {
	f := single(t)
	f.put(tree{"/app/pool": "10"})
	f.background(f.kvorum("sync", "/app/", "conf", "--reload", "cat conf/* >runs; while [ -e hang ]; do sleep 0.1; done", "--report", "/rollout/a"))
	f.run(0, "1 of 1", "rollout", "/rollout/")
	f.write(tree{"hang": ""})
	f.put(tree{"/app/debug": "true"})
	f.awaitFile("runs", "true10")
	f.await("the report of the update", func() bool { return strings.Contains(f.keys("/rollout/")["a"], "applying") })
	f.put(nil, "/app/debug")
	f.match(f.timedOutRollout(), `^a +waiting +revision \d+, and applies a later one$`)
	f.must(os.Remove(f.path("hang")))
	f.run(0, "1 of 1", "rollout", "/rollout/")
	must.Equal(t, f.read("runs"), "10")
}

func TestRolloutOfVariables(t *testing.T) {
	f := single(t)
	f.put(tree{"/app/pool": "10"})
	p := f.background(f.kvorum("exec", "/app/", "--restart", "--report", "/rollout/a", "--", "sh", "-c", `[ $POOL != many ] || exit 9; printf $POOL >runs`+idle))
	f.run(0, "1 of 1", "rollout", "/rollout/")
	f.put(tree{"/app/POOL": "twice"})
	f.match(f.run(1, "failed on 1 of 1", "rollout", "/rollout/"), `making the variables; still runs revision`)
	f.put(tree{"/app/pool": "20"}, "/app/POOL")
	f.run(0, "1 of 1", "rollout", "/rollout/")
	f.awaitFile("runs", "20")

	f.put(tree{"/app/pool": "many"})
	f.match(f.run(1, "failed on 1 of 1", "rollout", "/rollout/"), `starting the command: exit code 9$`)
	must.Equal(t, p.Wait(), 9)
}

func TestServersWithOneReportKeyFailTheRollout(t *testing.T) {
	f := single(t)
	f.put(tree{"/app/pool": "10"})
	first := f.background(f.kvorum("sync", "/app/", "a", "--report", "/rollout/web"))
	f.run(0, "1 of 1", "rollout", "/rollout/")
	second := f.background(f.kvorum("sync", "/app/", "b", "--report", "/rollout/web"))
	first.AwaitLog("give each server a --report key of its own")
	f.match(f.run(1, "failed", "rollout", "/rollout/"), `invalid +several servers report to /rollout/web:`)
	second.Stop(syscall.SIGTERM)
	first.AwaitLog("reporting to /rollout/web again")
	f.run(0, "1 of 1", "rollout", "/rollout/")
}

func TestRefusedReportStopsNothing(t *testing.T) {
	f := single(t)
	f.put(tree{"/db/primary": "a"})
	f.write(tree{"t": `{{get "/db/primary"}}`, "password": "password"})
	for _, line := range []string{
		"role add proxy", "role grant proxy read /db/primary", "user add proxy --new-password-file password", "user grant proxy proxy",
		"auth enable --password-file password",
	} {
		f.run(0, "", strings.Fields(line)...)
	}
	p := f.background(f.kvorum("sync", "--key", "/db/primary", "conf", "--template", "t:db", "--report", "/rollout/a", "--user", "proxy:password"))
	p.AwaitLog("cannot report to /rollout/a")
	f.run(0, "", "put", "/db/primary", "b", "--user", "root:password")
	f.awaitFile("conf/db", "b")
}

// The reports are those of other programs, as the reference describes them.
func TestRolloutToAThousandServers(t *testing.T) {
	f := single(t)
	const servers = 1000
	report := func(first, end int, revision int64) {
		for ; first < end; first += 100 {
			txn := f.client.Txn()
			for i := first; i < min(first+100, end); i++ {
				txn.Then(client.Put(fmt.Sprint("/rollout/web-", i), fmt.Appendf(nil, `{"prefixes":["/app/","/hosts/%d/"],"revision":"%d","count":1}`, i, revision)))
			}
			must.In(t).Get(txn.Commit(f.ctx))
		}
	}
	report(0, servers-1, f.put(tree{"/app/pool": "10"}))
	revision := f.put(tree{"/app/pool": "20"})
	// The last server appears after a compaction of the revision at which the rollout has read the other servers' keys.
	proxy := f.before("/hosts/999/", func() {
		must.In(t).Get(f.kvorum("compact", fmt.Sprint(f.put(tree{"/other": ""}))).Output())
	})
	rollout := f.background(f.kvorum("rollout", "/rollout/", "--expect", fmt.Sprint(servers), "--server", proxy))
	report(0, servers, revision)
	must.Equal(t, rollout.Wait(), 0)
	f.match(rollout.Log(), "1000 of 1000 servers are current")
}
