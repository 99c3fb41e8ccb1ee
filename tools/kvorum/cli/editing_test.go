package cli_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/kvorumtest"
)

// editor runs command lines against a new cluster, whose first write is revision 2.
type editor struct {
	t       *testing.T
	cluster *kvorumtest.Cluster
	flags   []string // are added to each command line
}

func newEditor(t *testing.T, opts ...kvorumtest.Option) *editor {
	t.Helper()
	cluster := kvorumtest.Start(t, opts...)
	return &editor{t: t, cluster: cluster, flags: []string{"--server", cluster.URL()}}
}

// as returns an editor that logs in as a user whose password is its name.
func (e *editor) as(user string) *editor {
	url := strings.Replace(e.cluster.URL(), "//", "//"+user+":"+user+"@", 1)
	return &editor{t: e.t, cluster: e.cluster, flags: []string{"--server", url}}
}

// expect runs a command line, checks its exit code and parts of its stderr, and returns its stdout.
func (e *editor) expect(line string, code int, messages ...string) string {
	e.t.Helper()
	got, stdout, stderr := run(e.t, "", append(strings.Fields(line), e.flags...)...)
	if got != code {
		e.t.Fatalf("kvorum %s: exit code %d, want %d\n%s%s", line, got, code, stdout, stderr)
	}
	for _, message := range messages {
		if !strings.Contains(stderr, message) {
			e.t.Fatalf("kvorum %s: stderr lacks %q:\n%s", line, message, stderr)
		}
	}
	return stdout
}

// do runs command lines that must succeed.
func (e *editor) do(lines ...string) {
	e.t.Helper()
	for _, line := range lines {
		e.expect(line, 0)
	}
}

// keys returns all keys, as KEY=VALUE.
func (e *editor) keys() string {
	var pairs []string
	for kv, err := range e.cluster.Client().List(e.t.Context(), client.All()) {
		must.OK(e.t, err)
		pairs = append(pairs, kv.Key+"="+string(kv.Value))
	}
	return strings.Join(pairs, " ")
}

// fill creates up to 128 keys in one revision.
func (e *editor) fill(prefix string, keys int) {
	txn := e.cluster.Client().Txn()
	for i := range keys {
		txn.Then(client.Put(fmt.Sprint(prefix, i), nil))
	}
	must.In(e.t).Get(txn.Commit(e.t.Context()))
}

func TestMoveAndCopy(t *testing.T) {
	t.Parallel()
	e := newEditor(t)
	e.do("put /a/x 1", "put /a/y 2", "put /a/beat up --ttl 1h", "put /ab 3")
	const moved = "- /a/x 1\n+ /b/x 1\n- /a/y 2\n+ /b/y 2\n"
	must.Equal(t, e.expect("mv --dry-run --skip-ephemeral /a/ /b/", 0), moved)
	must.Equal(t, e.expect("mv /a/ /b --skip-ephemeral --note renamed", 0, "skipped /a/beat", "revision 6: 2 moved"), "- /a/x\n+ /b/x\n- /a/y\n+ /b/y\n")
	must.Equal(t, must.In(t).Get(e.cluster.Client().Get(t.Context(), "/b/x")).Note, "renamed")
	must.Equal(t, e.keys(), "/a/beat=up /ab=3 /b/x=1 /b/y=2")

	must.Equal(t, e.expect("cp /b/x /c/", 0), "+ /c/x\n")
	e.expect("cp /b/x /c/x", 0, "no changes")
	e.do("put /c/y other")
	e.expect("mv /b/ /c/", 3, "the target /c/y has another value", "--force")
	e.expect("cp --force /ab /a/beat", 3, "the target /a/beat has a lease or TTL")
	e.expect("mv /a/beat /d", 3, "skipped /a/beat")
	e.expect("mv /b /d", 3, "did you mean /b/?")
	e.expect("mv /b/ /b/sub/", 2, "overlap")
	e.expect("cp /b/ /", 2, "overlap")
	e.expect("mv /b/x /b/", 2, "overlap")
	e.expect("mv /b/ /"+strings.Repeat("n", 4094), 1, "the limit is 4096")
	must.Equal(t, e.keys(), "/a/beat=up /ab=3 /b/x=1 /b/y=2 /c/x=1 /c/y=other")

	e.do("mv --force /b/ /c/")
	must.Equal(t, e.keys(), "/a/beat=up /ab=3 /c/x=1 /c/y=2")
}

func TestMoveOfManyKeysNeedsParts(t *testing.T) {
	t.Parallel()
	e := newEditor(t)
	e.fill("/a/", 63)
	e.expect("mv /a/ /b/", 0, "63 moved")
	e.do("put /b/more 1")
	e.expect("mv --dry-run /b/ /c/", 1, "--parts")
	e.expect("mv /b/ /c/", 1, "nothing was written", "holds 63 keys", "--parts")
	e.do("quota set --keys 63 /small/")
	e.expect("mv --dry-run --parts /b/ /small/", 1, "quota")
	e.expect("mv --parts /b/ /c/", 0, "63 moved", "1 moved")
	must.Equal(t, e.expect("list --count /c/", 0), "64\n")
}

func TestWarningOfATargetThatIsProbablyAMistake(t *testing.T) {
	t.Parallel()
	e := newEditor(t)
	e.do("put /a/x 1")
	e.expect("cp /a/x db.primary", 0, "looks like a NATS subject")
	e.expect("mv /a/ /b/*", 0, "not a wildcard")
}

func TestUndoOfALargeRevisionRefusesARestoredKey(t *testing.T) {
	t.Parallel()
	e := newEditor(t)
	e.fill("/a/", api.MaxTxnOps)
	e.do("put /a/more 1", "del --prefix /a/", "put /a/more 1")
	e.expect("undo 4", 3, "nothing was changed", `"/a/more"`)
	e.expect("undo --parts 4", 3, "nothing was changed", `"/a/more"`)
	must.Equal(t, e.keys(), "/a/more=1")
	e.expect("undo --parts --continue 4", 0, "128 changed")
}

func TestUndoNamesADeletedKeyWhoseLeaseHasEnded(t *testing.T) {
	t.Parallel()
	e := newEditor(t)
	lease := strings.TrimSpace(e.expect("lease grant 1h", 0))
	e.do("put /k leased --lease "+lease, "lease revoke "+lease)
	e.expect("undo 3 --include-ephemeral", 0, `"/k" is not restored, because its lease has ended`)
}

func TestUndoCommand(t *testing.T) {
	t.Parallel()
	e := newEditor(t)
	e.do("put /a/x 1", "put /a/y 2", "mv /a/ /b/", "put /a/z 3")
	const undone = "+ /a/x 1\n+ /a/y 2\n- /b/x 1\n- /b/y 2\n"
	must.Equal(t, e.expect("undo --dry-run 4", 0), undone)
	must.Equal(t, e.expect("undo 4", 0, "revision 6: 4 changed"), "+ /a/x\n+ /a/y\n- /b/x\n- /b/y\n")
	e.expect("undo 4", 3, "already has its earlier state", "--continue")
	e.expect("undo --parts 4", 3, "--continue")
	e.expect("undo --continue 4", 0, "no changes")

	e.do("del /a/z", "put /a/z again", "del /a/z")
	e.expect("undo 7", 3, "nothing was changed", `revision 9 has changed the key "/a/z"`)
	e.expect("undo 9 /b/", 3, "changed none")
	e.expect("undo 9 /a", 3, "did you mean /a/?")
	e.expect("undo 1", 3, "changed none")
	e.expect("undo 99", 1, "future_revision")
	e.expect("undo yesterday", 2, "want a number")
	must.Equal(t, e.keys(), "/a/x=1 /a/y=2")
}

func TestUndoOfEphemeralKeys(t *testing.T) {
	t.Parallel()
	e := newEditor(t)
	lease := strings.TrimSpace(e.expect("lease grant 1h", 0))
	e.do("put /beat up --ttl 1h", "del /beat", "put /k leased --lease "+lease, "put /k permanent", "lease revoke "+lease)
	e.expect("undo 3", 0, "skipped 1 key")
	e.do("undo 3 --include-ephemeral")
	must.Equal(t, must.In(t).Get(e.cluster.Client().Get(t.Context(), "/beat")).Ephemeral(), true)
	e.expect("undo 5 --include-ephemeral", 3, "has ended")
	must.Equal(t, e.keys(), "/beat=up /k=permanent")
}

// Without its earlier value, a key looks as if the revision had created it.
func TestUndoKeepsAKeyWhoseEarlierValueIsGone(t *testing.T) {
	t.Parallel()
	e := newEditor(t)
	e.do("retain /kept/ --versions 5", "put /kept/k old", "put /kept/k new", "put /kept/purged old", "put /kept/purged new",
		"put /plain old", "put /plain new", "compact 7")
	e.expect("undo 7 /plain", 1, "nothing was changed", "no longer stored")
	e.expect("undo 3", 1, "name the rule's prefix")
	e.do("undo 3 /kept/", "retain /kept/purged --purge")
	e.expect("undo 5 /kept/", 1, "nothing was changed", "no longer stored")
	must.Equal(t, e.keys(), "/kept/k=old /kept/purged=new /plain=new")
}

func TestUndoNeedsAPrefixFromAUserWhoCannotReadEverything(t *testing.T) {
	t.Parallel()
	e := newEditor(t, kvorumtest.User("alice", "alice", "/own/"))
	must.In(t).Get(e.cluster.Client().Txn().Then(client.Put("/own/a", nil), client.Put("/secret", nil)).Commit(t.Context()))
	e.as("alice").expect("undo 2", 1, "you may read /own/", " --dry-run 2 /own/\n")
	e.as("alice").do("undo 2 /own/")
	must.Equal(t, e.keys(), "/secret=")
}

func TestUndoSuggestsNoPrefixToAUserWhoCannotWrite(t *testing.T) {
	t.Parallel()
	e := newEditor(t, kvorumtest.User("alice", "alice", "/own/"))
	e.as("root").do("role grant alice read /shared/ --prefix", "put /shared/k 1")
	_, _, stderr := run(t, "", append([]string{"undo", "2", "/shared/"}, e.as("alice").flags...)...)
	must.Equal(t, stderr, "kvorum: permission_denied: \"alice\" may not write \"/shared/k\"\n")
}

func TestLogOfOneAuthor(t *testing.T) {
	t.Parallel()
	e := newEditor(t, kvorumtest.User("alice", "alice", "/"))
	alice := e.as("alice")
	alice.do("put /first 1", "put /second 2")
	for range 8 { // more than a page of root's changes
		e.fill("/many/", 128)
	}
	alice.do("put /third 3")
	keys := func(line string) (found []string) {
		for row := range strings.Lines(alice.expect(line, 0)) {
			if cells := strings.Fields(row); cells[0] != "REVISION" {
				found = append(found, cells[4])
			}
		}
		return found
	}
	must.DeepEqual(t, keys("log / --author alice"), []string{"/third", "/second", "/first"})
	must.DeepEqual(t, keys("log / --author alice --limit 2"), []string{"/third", "/second"})
	must.DeepEqual(t, keys("log / --author alice --since 3"), []string{"/third", "/second"})
	must.Equal(t, alice.expect("log / --author bob", 0, "no changes by bob are stored"), "")
}

func TestExitCodeOfADifference(t *testing.T) {
	t.Parallel()
	e := newEditor(t)
	file := must.WriteFile(t, filepath.Join(t.TempDir(), "app.json"), `{"pool": 10}`)
	apply := "apply " + file + " /app/ "
	e.expect(apply+"--exit-code", 2, "needs --diff")
	e.expect(apply+"--diff", 0)
	e.expect(apply+"--dry-run --exit-code", 3)
	must.Equal(t, e.expect(apply+"--diff --exit-code", 3), "+ /app/pool 10\n")
	e.do(apply, apply+"--diff --exit-code", "diff --exit-code 2", "diff 1")
	must.Equal(t, e.expect("diff --exit-code 1", 3), "+ /app/pool 10\n")
}

func TestStatusHealthyFollowsTheVerdict(t *testing.T) {
	t.Parallel()
	damaged := &editor{t: t, flags: []string{"--server", fake(t)}}
	damaged.expect("status", 0)
	damaged.expect("status --healthy", 1, "the cluster is not healthy")
	damaged.expect("status --healthy --node node-1", 2, "cannot be used with")

	// On a busy machine, the verdict on a working cluster can be Degraded, for its slow disk.
	code, stdout, _ := run(t, "", "status", "--healthy", "-o", "json", "--server", kvorumtest.Start(t).URL())
	healthy := strings.Contains(stdout, `"verdict":"Healthy"`) || strings.Contains(stdout, `"verdict":"Warning"`)
	must.Equal(t, code == 0, healthy)
}
