package files

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// Every transaction gives all keys the same number. So each version of a rendered file has one
// number, and so have all mirrored files whenever the reload runs.
func TestSyncUnderFaults(t *testing.T) {
	t.Parallel()
	const keys = 20
	f := start(t, harness.Options{Fanouts: 1})
	f.write(tree{"all.tmpl": `{{range list ""}}{{.Value}}{{end}}`, "other.secret": "a-secret-that-the-others-do-not-have"})
	write := func(ctx context.Context, n int) error {
		txn := f.client.Txn()
		for k := range keys {
			txn.Then(client.Put(fmt.Sprint("/f/", k), fmt.Appendf(nil, "%d ", n)))
		}
		_, err := txn.Commit(ctx)
		return err
	}
	number := func(text string) (n int) {
		fmt.Sscan(text, &n)
		if text != strings.Repeat(fmt.Sprint(n, " "), keys) {
			t.Errorf("not one whole revision: %q", text)
		}
		return n
	}
	startSyncs := func() []*harness.Process {
		return []*harness.Process{
			f.background(f.kvorum("sync", "/f/", "rendered", "--template", "all.tmpl:all")),
			// The reload of a killed sync may overlap the next one's update, so it reports only if its parent lives.
			f.background(f.command("sh", "-c", `export SYNC=$$; exec kvorum sync /f/ mirror --reload 'all=$(cat mirror/*); if kill -0 $SYNC; then echo "$all" >>reloads; fi'`)),
		}
	}
	f.must(write(f.ctx, 0))
	syncs := startSyncs()
	f.await("the first files", func() bool { return f.read("rendered/all") != "" && f.read("reloads") != "" })

	ctx, cancel := context.WithCancel(f.ctx)
	var load sync.WaitGroup
	stop := func() { cancel(); load.Wait() }
	defer stop()
	repeat := func(interval time.Duration, do func()) {
		load.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(interval) {
				do()
			}
		})
	}
	written, seen := 0, 0
	repeat(10*time.Millisecond, func() { written++; write(f.ctx, written) })
	repeat(time.Millisecond, func() {
		n := number(f.read("rendered/all"))
		if n < seen {
			t.Errorf("the file went back from %d to %d", seen, n)
		}
		seen = n
		if t.Failed() {
			cancel()
		}
	})
	lastReload := func() int {
		lines := strings.Split(f.read("reloads"), "\n")
		return number(lines[len(lines)-2])
	}
	catchUp := func(after string) {
		t.Helper()
		kv, err := f.client.Get(f.ctx, "/f/0")
		f.must(err)
		want := number(strings.Repeat(string(kv.Value), keys))
		f.await("the files after "+after, func() bool { return t.Failed() || min(number(f.read("rendered/all")), lastReload()) >= want })
	}
	signal := func(sig syscall.Signal) {
		for _, p := range syncs {
			p.Signal(sig)
		}
	}

	leader := f.Nodes[f.Leader()]
	leader.Kill()
	catchUp("killing the leader")
	secret := leader.Flag("--secret-file")
	leader.With("--secret-file", f.path("other.secret")) // it accepts clients, but reaches no other node
	leader.Start()
	for range 6 {
		for _, p := range syncs {
			p.Stop(syscall.SIGKILL)
		}
		syncs = startSyncs()
		catchUp("kill -9 beside a partitioned node")
	}
	leader.Restart("--secret-file", secret)

	leader = f.Nodes[f.Leader()]
	leader.Signal(syscall.SIGSTOP)
	catchUp("pausing the leader")
	leader.Signal(syscall.SIGCONT)

	signal(syscall.SIGSTOP)
	f.Fanouts[0].Kill()
	missed := f.snapshot("/f/").Revision()
	f.await("writes that sync misses", func() bool { return t.Failed() || f.snapshot("/f/").Revision() > missed+2 })
	f.run(0, "", "compact", fmt.Sprint(f.put(tree{"/other": ""})))
	f.Fanouts[0].Start()
	signal(syscall.SIGCONT)
	catchUp("a compaction")

	stop()
	catchUp("the last write")
	number(strings.Join(slices.Collect(maps.Values(f.files("mirror"))), ""))
	for line := range strings.Lines(f.read("reloads")) {
		number(strings.TrimSuffix(line, "\n"))
	}
	t.Logf("%d transactions, %d reloads", written, strings.Count(f.read("reloads"), "\n"))
}
