package conformance

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api/subject"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// stockLanguage runs the programs that use only a stock NATS client: those of a page, and of examples/follow.
type stockLanguage struct {
	page, extension string
	require         func(*testing.T)
	// command prepares the program main, which has the file subjects beside it.
	command func(t *testing.T, main, subjects string) *exec.Cmd
	// The example prints its copy with a statement that begins with printsCopy. The test replaces that by dumpsCopy,
	// which prints "copy" and a JSON object: each key in hex, with its value's first 64 bytes in hex and its length.
	printsCopy, dumpsCopy string
	// converts is a program that prints, for each key in hex in the list KEYS, its subject and the key of that subject in hex.
	converts string
	// imports precedes the code of a page.
	imports string
}

var stockLanguages = []stockLanguage{{
	page: "go", extension: ".go", require: func(*testing.T) {},
	command: func(t *testing.T, main, subjects string) *exec.Cmd {
		program := filepath.Join(t.TempDir(), "follow")
		harness.Output(t, exec.Command("go", "build", "-o", program, main, subjects))
		return exec.Command(program)
	},
	printsCopy: `fmt.Printf("%q\n", keys)`,
	dumpsCopy: `dump := map[string]string{}
		for k, v := range keys { dump[fmt.Sprintf("%x", k)] = fmt.Sprintf("%.64x %d", v, len(v)) }
		text, _ := json.Marshal(dump)
		fmt.Println("copy", string(text))`,
	converts: `package main; import ("encoding/hex"; "fmt"; "strings")
		func main() { for _, k := range strings.Fields("KEYS") {
			key, _ := hex.DecodeString(k)
			fmt.Printf("%s %x\n", toSubject(string(key)), toKey(toSubject(string(key)))) } }`,
	imports: `package main; import ("fmt"; "log"; "strconv"; "sync"; "time"; "github.com/nats-io/nats.go");`,
}, {
	page: "python", extension: ".py", require: func(t *testing.T) { pythonLibrary("python", "").require(t) },
	command: func(_ *testing.T, main, _ string) *exec.Cmd {
		return exec.Command(pythonLibrary("python", "").argv[0], "-B", "-u", main)
	},
	printsCopy: `print(keys)`,
	dumpsCopy:  `print("copy", json.dumps({k.hex(): f"{v[:64].hex()} {len(v)}" for k, v in keys.items()}))`,
	converts:   "from subjects import *\n" + `for k in map(bytes.fromhex, "KEYS".split()): print(to_subject(k), to_key(to_subject(k)).hex())`,
}, {
	page: "javascript", extension: ".mjs", require: func(t *testing.T) { typeScriptLibrary().require(t) },
	command: func(t *testing.T, main, _ string) *exec.Cmd {
		must.OK(t, os.Symlink(filepath.Join(os.Getenv("KVORUM_TEST_NPM_PROJECT"), "node_modules"), filepath.Join(filepath.Dir(main), "node_modules")))
		return exec.Command("node", main)
	},
	printsCopy: `console.log([...keys]`,
	dumpsCopy: `const dump = [...keys].map(([k, v]) => [toKey(k).toString("hex"), v.toString("hex", 0, 64) + " " + v.length]);
		console.log("copy", JSON.stringify(Object.fromEntries(dump)));`,
	converts: `import { toKey, toSubject } from "./subjects.mjs";
		for (const k of "KEYS".split(" ").map((k) => Buffer.from(k, "hex"))) console.log(toSubject(k), toKey(toSubject(k)).toString("hex"));`,
}}

func eachStockLanguage(t *testing.T, test func(*testing.T, stockLanguage)) {
	t.Parallel()
	for _, l := range stockLanguages {
		t.Run(l.page, func(t *testing.T) {
			l.require(t)
			t.Parallel()
			test(t, l)
		})
	}
}

// example returns a file of examples/follow.
func (l stockLanguage) example(t *testing.T, name string) string {
	return string(must.ReadFile(t, filepath.Join("..", "..", "examples", "follow", name+l.extension)))
}

// prepare saves a program beside a copy of the file subjects.
func (l stockLanguage) prepare(t *testing.T, code string) *exec.Cmd {
	dir := t.TempDir()
	main, subjects := filepath.Join(dir, "main"+l.extension), filepath.Join(dir, "subjects"+l.extension)
	must.WriteFile(t, main, code)
	must.WriteFile(t, subjects, l.example(t, "subjects"))
	return l.command(t, main, subjects)
}

// start runs code with the addresses of a cluster.
func (l stockLanguage) start(t *testing.T, cluster *harness.Cluster, code string) *harness.Process {
	code = regexp.MustCompile(`nats://127\.0\.0\.1:422[234]`).ReplaceAllStringFunc(code, func(url string) string {
		node := int(url[len(url)-1] - '2')
		return cluster.URLs[node%len(cluster.URLs)]
	})
	return harness.Background(t, l.prepare(t, code))
}

func TestKeysAndSubjects(t *testing.T) {
	keys := []string{"/db/primary", "foo/bar", "/db//x", "/db/", "/", "//", "/~", "/~/x", "/~x/~", "~", "~/", "/%", "/%2E", "/10.0.0.2:80", "/é"}
	for b := range 256 {
		keys = append(keys, string([]byte{'/', byte(b)}))
	}
	var input []string
	var want strings.Builder
	for _, key := range keys {
		input = append(input, hex.EncodeToString([]byte(key)))
		fmt.Fprintf(&want, "%s %x\n", must.In(t).Get(subject.Encode([]byte(key))), key)
	}
	eachStockLanguage(t, func(t *testing.T, l stockLanguage) {
		code := strings.Replace(l.converts, "KEYS", strings.Join(input, " "), 1)
		if got := harness.Output(t, l.prepare(t, code)); got != want.String() {
			t.Errorf("the subjects and keys are\n%swant\n%s", got, &want)
		}
	})
}

// TestFollowAKey runs the recipe that prints each state of /db/primary.
func TestFollowAKey(t *testing.T) { eachStockLanguage(t, followAKey) }

func followAKey(t *testing.T, l stockLanguage) {
	cluster := harness.Start(t, harness.Options{Nodes: 3, Fanouts: 1, OwnUsers: true})
	program := l.start(t, cluster, l.imports+block(t, l.page, "Follow a key"))
	admin := cluster.Client()
	put := func(value string) { cluster.AwaitPut("a put", admin, "/db/primary", []byte(value)) }
	states := regexp.MustCompile(`(?m)^(\(absent\)|value .*)$`) // nats-py also logs its reconnects
	endsOn := func(want string) {
		t.Helper()
		waittest.Until(t, "the program to end on "+strings.TrimSpace(want), func() bool {
			printed := states.FindAllString(program.Log(), -1)
			return len(printed) > 0 && printed[len(printed)-1] == want
		})
	}

	endsOn("(absent)")
	put("value at the start")
	endsOn("value at the start")
	must.OK(t, must.Err(admin.Delete(t.Context(), "/db/primary")))
	endsOn("(absent)")

	// A rolling restart, which adds leaf ports.
	for i, address := range harness.FreePorts(t, len(cluster.Nodes)) {
		cluster.Nodes[i].Restart("--leaf-listen", address, "--leaf-max-payload-bytes", "64KiB")
		put("value after " + address)
		endsOn("value after " + address)
	}

	// Above the limit of leaf links, a notice replaces the event.
	large := "value that is large" + strings.Repeat(" ", 64<<10)
	put(large)
	endsOn(large)

	// Without a fan-out, only the get after the reconnect can bring this value.
	harness.KillAll(cluster.Fanouts)
	put("value without an event")
	harness.KillAll(cluster.Nodes)
	harness.StartAll(cluster.Nodes)
	endsOn("value without an event")
}

// TestFollowAPrefix runs the example that keeps a copy of /db/. Each copy that it uses must be a state
// that the store has had, so never half of a transaction.
func TestFollowAPrefix(t *testing.T) { eachStockLanguage(t, followAPrefix) }

func followAPrefix(t *testing.T, l stockLanguage) {
	cluster := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1, OwnUsers: true})
	node, admin := cluster.Nodes[0], cluster.Client()
	history := prefixHistory{t: t, admin: admin}
	odd := []string{"/db/", "/db//x", "/db/10.0.0.2:80", "/db/\xff é+%", "/db" + strings.Repeat("/deep", 20), "/db/" + strings.Repeat("l.ng +\xfe", 300)}
	putOdd := func(values ...string) {
		var ops []client.Op
		for i, key := range slices.Concat(odd, []string{"/db", "/dbx"}) { // the last two are outside the prefix
			ops = append(ops, client.Put(key, []byte(values[i%len(values)])))
		}
		history.commit(ops...)
	}
	for i := range 5 { // more than a page
		history.commit(client.Put(fmt.Sprint("/db/many/", i), bytes.Repeat([]byte("x"), 1<<20)))
	}
	putOdd("", "text", "\xff\x00")
	backup := filepath.Join(t.TempDir(), "backup")
	harness.Run(t, "kvorum", "--server", cluster.URLs[0], "--timeout", "2m", "snapshot", "save", backup)

	code := regexp.MustCompile(regexp.QuoteMeta(l.printsCopy)+".*").ReplaceAllLiteralString(l.example(t, "follow"), l.dumpsCopy)
	program := l.start(t, cluster, code)
	history.await(program, "the list")
	history.commit(client.DeleteRange(client.Prefix("/db/many/")))
	putOdd("\x00\xfe", "", "other text")
	history.await(program, "a transaction")
	history.commit(client.Delete(odd[3]), client.Delete(odd[4]), client.Delete(odd[5]))
	history.await(program, "deletes")

	// Without a fan-out, only the list after the reconnect can bring these values.
	harness.KillAll(cluster.Fanouts)
	putOdd("without an event")
	node.Restart("--leaf-listen", harness.FreePorts(t, 1)[0], "--leaf-max-payload-bytes", "64KiB")
	history.await(program, "a reconnect")

	// Above the limit of leaf links, a notice replaces the event.
	harness.StartAll(cluster.Fanouts)
	history.commit(client.Put("/db/a", nil), client.Put("/db/large", make([]byte, 65<<10)), client.Put("/db/z", nil))
	history.await(program, "a large value")

	// The restored store has lower revisions than the program has seen.
	node.Restore(backup, "--bump-revision", "0")
	node.Start()
	history.commit()
	history.await(program, "a restore")
	putOdd("restored")
	history.await(program, "a change after the restore")
}

// prefixHistory changes the keys below /db/, and records their states as dumpsCopy prints them.
type prefixHistory struct {
	t      *testing.T
	admin  *client.Client
	states []map[string]string
}

func (h *prefixHistory) commit(ops ...client.Op) {
	h.t.Helper()
	must.OK(h.t, must.Err(h.admin.Txn().Then(ops...).Commit(h.t.Context())))
	state := map[string]string{}
	for kv, err := range h.admin.List(h.t.Context(), client.Prefix("/db/")) {
		must.OK(h.t, err)
		state[hex.EncodeToString([]byte(kv.Key))] = fmt.Sprintf("%.64x %d", kv.Value, len(kv.Value))
	}
	h.states = append(h.states, state)
}

var copyLine = regexp.MustCompile(`(?m)^copy (.*)\n`)

// await waits until the program's last copy is the newest state, and checks all its copies.
func (h *prefixHistory) await(program *harness.Process, after string) {
	h.t.Helper()
	waittest.Until(h.t, "the program's copy after "+after, func() bool {
		if !program.Running() {
			h.t.Fatalf("the program has ended after %s", after)
		}
		var last map[string]string
		for _, line := range copyLine.FindAllStringSubmatch(program.Log(), -1) {
			last = nil
			must.OK(h.t, json.Unmarshal([]byte(line[1]), &last))
			if !slices.ContainsFunc(h.states, func(state map[string]string) bool { return maps.Equal(state, last) }) {
				h.t.Fatalf("after %s, the program has used a copy of %d keys that the store never had", after, len(last))
			}
		}
		return maps.Equal(last, h.states[len(h.states)-1])
	})
}
