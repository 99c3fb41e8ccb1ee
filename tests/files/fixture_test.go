package files

import (
	"bytes"
	"context"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/system/process"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

// patience only ends what would never finish.
const patience = 3 * time.Minute

// tree maps keys or file names to their contents.
type tree = map[string]string

// fixture is a cluster and a working directory for commands.
type fixture struct {
	*harness.Cluster
	t      testing.TB
	ctx    context.Context
	client *client.Client
	dir    string
}

func start(t testing.TB, o harness.Options) *fixture {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 3*patience)
	t.Cleanup(cancel)
	c := harness.Start(t, o)
	return &fixture{c, t, ctx, c.Client(), t.TempDir()}
}

// single starts one node and a fan-out.
func single(t *testing.T) *fixture {
	t.Parallel()
	return start(t, harness.Options{Nodes: 1, Fanouts: 1, OwnUsers: true})
}

func (f *fixture) must(err error) {
	f.t.Helper()
	must.OK(f.t, err)
}

// put writes keys in one transaction, and deletes others.
func (f *fixture) put(keys tree, deleted ...string) int64 {
	f.t.Helper()
	txn := f.client.Txn()
	for key, value := range keys {
		txn.Then(client.Put(key, []byte(value)))
	}
	for _, key := range deleted {
		txn.Then(client.Delete(key))
	}
	res, err := txn.Commit(f.ctx)
	f.must(err)
	return res.Revision
}

func (f *fixture) snapshot(prefix string) *client.Snapshot {
	f.t.Helper()
	s, err := f.client.Snapshot(f.ctx, client.Prefix(prefix))
	f.must(err)
	return s
}

func treeOf(s *client.Snapshot, prefix string) tree {
	keys := tree{}
	for kv := range s.List(prefix) {
		keys[kv.Key[len(prefix):]] = string(kv.Value)
	}
	return keys
}

func (f *fixture) keys(prefix string) tree { return treeOf(f.snapshot(prefix), prefix) }

func (f *fixture) path(name string) string { return filepath.Join(f.dir, name) }

func (f *fixture) write(files tree) {
	f.t.Helper()
	for name, content := range files {
		f.must(os.MkdirAll(filepath.Dir(f.path(name)), 0o755))
		f.must(os.WriteFile(f.path(name), []byte(content), 0o644))
	}
}

// read returns "" for a file that does not exist.
func (f *fixture) read(name string) string {
	data, _ := os.ReadFile(f.path(name))
	return string(data)
}

// files returns the files of a directory without the state of sync.
func (f *fixture) files(dir string) tree {
	files := tree{}
	filepath.WalkDir(f.path(dir), func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Name() == ".kvorum-sync" {
			return fs.SkipDir
		} else if err == nil && !d.IsDir() && !strings.HasSuffix(path, ".lock") {
			name, _ := filepath.Rel(f.path(dir), path)
			files[name] = f.read(filepath.Join(dir, name))
		}
		return nil
	})
	return files
}

func (f *fixture) equal(got, want tree) {
	f.t.Helper()
	if !maps.Equal(got, want) {
		f.t.Fatalf("got %q, want %q", got, want)
	}
}

func (f *fixture) await(what string, ok func() bool) {
	f.t.Helper()
	f.Until(what, func(context.Context) bool { return ok() })
}

func (f *fixture) awaitFile(name, content string) {
	f.t.Helper()
	f.await(name+" to be "+content, func() bool { return f.read(name) == content })
}

func (f *fixture) command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.SysProcAttr = f.dir, process.Attributes(syscall.SIGKILL)
	cmd.SysProcAttr.Setsid = true // no terminal
	cmd.Env = append(os.Environ(), "no_proxy=*", "KVORUM_SERVER="+strings.Join(f.URLs, ","), "PATH="+harness.Bin()+":"+os.Getenv("PATH")+":/usr/sbin")
	return cmd
}

func (f *fixture) kvorum(args ...string) *exec.Cmd {
	return f.command(filepath.Join(harness.Bin(), "kvorum"), append([]string{"--timeout", patience.String()}, args...)...)
}

// run expects an exit code and a part of stderr, and returns stdout.
func (f *fixture) run(code int, stderr string, args ...string) string {
	f.t.Helper()
	var out, errs bytes.Buffer
	cmd := f.kvorum(args...)
	cmd.Stdout, cmd.Stderr = &out, &errs
	err := cmd.Run()
	if cmd.ProcessState.ExitCode() != code || !strings.Contains(errs.String(), stderr) {
		f.t.Fatalf("kvorum %q: %v, want exit code %d and %q\n%s%s", args, err, code, stderr, &out, &errs)
	}
	return out.String()
}

// background starts a command, and lets it stop its own children when the test ends.
func (f *fixture) background(cmd *exec.Cmd) *harness.Process {
	f.t.Helper()
	p := harness.Background(f.t, cmd)
	f.t.Cleanup(func() { p.Stop(syscall.SIGTERM) })
	return p
}

// replaceCluster puts an empty cluster at the address of a single node.
func (f *fixture) replaceCluster() {
	harness.Wipe(f.Nodes[0])
	f.Fanouts[0].Kill()
	f.Nodes[0].Start()
	f.Fanouts[0].Start()
}
