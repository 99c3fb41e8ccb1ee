package files

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"unicode/utf16"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestApply(t *testing.T) {
	f := single(t)
	before := f.put(tree{"/app/same": "1", "/app/db/host": "old", "/app/extra": "x", "/apple": "x"})
	f.write(tree{"src/same": "1", "src/db/host": "new\r\n\x1b", "src/.hidden": "", "src/.git/config": "x", "src/sub/.git": "x", "src/.kvorum-sync/lock": ""})
	f.must(os.Symlink("same", f.path("src/link")))
	const diff = "+ /app/.hidden \"\"\n--- /app/db/host\n+++ /app/db/host\n@@ -1 +1,2 @@\n-old\n+\"new\\r\"\n+\"\\x1b\"\n\n- /app/extra x\n+ /app/link 1\n"
	if out := f.run(0, "", "apply", "src", "/app", "--prune", "--dry-run"); out != diff || f.snapshot("/").Revision() != before {
		t.Fatalf("dry run:\n%s", out)
	}
	out := f.run(0, "4 changed", "apply", "src", "/app", "--prune")
	s := f.snapshot("/app")
	const written = "+ /app/.hidden\n- /app/db/host\n+ /app/db/host\n- /app/extra\n+ /app/link\n"
	if same, _ := s.Get("/app/same"); out != written || s.Revision() != before+1 || same.Version != 1 {
		t.Fatalf("revision %d after %d, %+v\n%s", s.Revision(), before, same, out)
	}
	f.equal(treeOf(s, "/app"), tree{"/same": "1", "/db/host": "new\r\n\x1b", "/.hidden": "", "/link": "1", "le": "x"})

	f.write(tree{"empty/.git/config": "x", "empty.yaml": "# none", "null.json": `{"b": null}`, "twice.env": "db_host=1\nDB_HOST=2", "big/a": "1", "big/b": strings.Repeat("x", 2<<20), "escape/a": "1", "plain": ""})
	f.must(os.Symlink("../plain", f.path("escape/link")))
	for source, why := range map[string]string{
		"empty": "--prune would delete everything", "empty.yaml": "--prune would delete everything", "null.json": "--prune would delete everything",
		"twice.env": `both map to the key "/app/db/host"`, "big": `"big/b": too_large`, "escape": "escapes", "missing": "no such file",
	} {
		f.run(1, why, "apply", source, "/app/", "--prune")
	}
	f.run(2, "use --format", "apply", "plain", "/app/")
	if now := f.snapshot("/").Revision(); now != before+1 {
		t.Errorf("refused sources wrote %d revisions", now-before-1)
	}
}

func TestApplyEncodings(t *testing.T) {
	f := single(t)
	f.put(tree{"/e/A": "007", "/e/B": "é\nb"})
	for name, clean := range map[string]string{"a.json": "{\"A\": \"007\",\n\"B\": \"é\\nb\"}\n", "a.yml": "A: 007\nB: |-\n  é\n  b\n", ".env": "export A=007 # c\nB='é\nb'\n"} {
		windows := "\ufeff" + strings.ReplaceAll(clean, "\n", "\r\n")
		wide, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(windows)))
		for _, text := range []string{clean, windows, string(wide)} {
			f.write(tree{name: text})
			f.run(0, "no changes", "apply", name, "/e/", "--prune")
		}
	}
}

func TestDumpAndApply(t *testing.T) {
	f := single(t)
	keys := tree{"db/host": "it's \"$(x)\"\n", "empty": "", "binary": "\xff\x00\r\n", "n": "007", "null": "null"}
	for key, value := range keys {
		f.put(tree{"/d/" + key: value})
	}
	f.write(tree{"out/n": "old"})
	f.must(os.Chmod(f.path("out/n"), 0o640))
	f.run(0, "", "dump", "/d/", "out")
	f.equal(f.files("out"), keys)
	if info, _ := os.Stat(f.path("out/n")); info.Mode() != 0o640 {
		t.Errorf("the mode is now %v", info.Mode())
	}
	f.run(0, "no changes", "apply", "out", "/d/", "--prune")
	for _, format := range []string{"json", "yaml", "env"} {
		f.write(tree{"d." + format: f.run(0, "", "dump", "/d", "--format", format)})
		f.run(0, "no changes", "apply", "d."+format, "/d/", "--prune")
	}
	f.run(3, "no keys", "dump", "/none/")

	f.write(tree{"outside/kept": ""})
	f.must(os.Symlink("../outside", f.path("out/link")))
	for key, why := range map[string]string{
		"../outside/x": "reserved", "/abs": "empty path segment", ".git/hooks/x": "reserved", "n/below": "both a file and the directory", "link/x": "symbolic link",
	} {
		f.put(tree{"/d/" + key: "x", "/d/a": "x"})
		f.run(1, why, "dump", "/d/", "out")
		f.put(nil, "/d/"+key)
	}
	f.equal(f.files("outside"), tree{"kept": ""})
	if f.read("out/a") != "" {
		t.Error("a refused dump wrote a file")
	}
}

// beforeTxn is a proxy for the first node that calls do before it forwards the first transaction.
func (f *fixture) beforeTxn(do func()) string { return f.before("kv.txn", do) }

// before is a proxy for the first node that calls do before it forwards the first request that contains text.
func (f *fixture) before(text string, do func()) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	f.must(err)
	f.t.Cleanup(func() { l.Close() })
	once := sync.OnceFunc(do)
	forward := func(in net.Conn) {
		defer in.Close()
		out, err := net.Dial("tcp", f.Nodes[0].Flag("--listen"))
		if err != nil {
			return
		}
		defer out.Close()
		go io.Copy(in, out)
		var seen []byte
		for buf := make([]byte, 1<<16); ; {
			n, err := in.Read(buf)
			seen = append(seen, buf[:n]...)
			if bytes.Contains(seen, []byte(text)) {
				once()
			}
			out.Write(buf[:n])
			if err != nil {
				return
			}
		}
	}
	go func() {
		for in, err := l.Accept(); err == nil; in, err = l.Accept() {
			go forward(in)
		}
	}()
	return "nats://" + l.Addr().String()
}

func TestApplyIsConditional(t *testing.T) {
	f := single(t)
	f.write(tree{"a.json": `{"changed": 2, "new": 2, "same": 1}`})
	for i, c := range []struct {
		meanwhile, prune string
		code             int
	}{{"changed", "false", 3}, {"new", "false", 3}, {"added", "false", 0}, {"added", "true", 3}, {"same", "true", 3}, {"pruned", "true", 3}} {
		prefix := fmt.Sprintf("/c%d/", i)
		want := tree{"changed": "1", "same": "1", "pruned": "1"}
		f.put(tree{prefix + "changed": "1", prefix + "same": "1", prefix + "pruned": "1"})
		proxy := f.beforeTxn(func() { f.client.Put(f.ctx, prefix+c.meanwhile, []byte("theirs")) })
		f.run(c.code, "", "apply", "a.json", prefix, "--prune="+c.prune, "--server", proxy)
		want[c.meanwhile] = "theirs"
		if c.code == 0 {
			want["changed"], want["new"] = "2", "2"
		}
		f.equal(f.keys(prefix), want)
	}
}

func TestApplyMissing(t *testing.T) {
	f := single(t)
	f.write(tree{"a.json": `{"kept": 2, "new": 2, "raced": 2}`})
	f.put(tree{"/m/kept": "1", "/m/extra": "1"})
	f.run(2, "only creates", "apply", "a.json", "/m/", "--missing", "--prune")
	f.run(2, "only creates", "apply", "a.json", "/m/", "--missing", "--include-ephemeral")
	proxy := f.beforeTxn(func() { f.client.Put(f.ctx, "/m/raced", []byte("theirs")) })
	f.run(0, "1 changed", "apply", "a.json", "/m/", "--missing", "--server", proxy)
	f.run(0, "no changes", "apply", "a.json", "/m/", "--missing")
	f.equal(f.keys("/m/"), tree{"kept": "1", "extra": "1", "new": "2", "raced": "theirs"})
}

// numbered returns a .env file and its keys.
func numbered(n int) (text string, keys tree) {
	keys = tree{}
	for i := range n {
		text += fmt.Sprintf("K%d=%[1]d\n", i)
		keys[fmt.Sprint("K", i)] = fmt.Sprint(i)
	}
	return text, keys
}

func TestApplyInParts(t *testing.T) {
	f := single(t)
	text, keys := numbered(300)
	large := strings.Repeat("x", 1<<20)
	f.write(tree{"many.env": text, "large/a": large, "large/b": large})
	f.put(tree{"/p/old": ""})
	f.run(1, "more than 128 operations", "apply", "many.env", "/p/")
	f.run(1, "--parts", "apply", "large", "/p/")
	f.equal(f.keys("/p/"), tree{"old": ""})
	f.run(0, "", "apply", "many.env", "/p/", "--parts", "--prune")
	f.equal(f.keys("/p/"), keys)
	f.run(0, "", "apply", "large", "/p/", "--parts", "--prune")
	if got := f.keys("/p/"); len(got) != 2 || got["a"] != large || got["b"] != large {
		t.Errorf("%d keys", len(got))
	}
}

// Only the node that admits a transaction applies its --max-txn-ops.
func TestApplyWithRaisedLimit(t *testing.T) {
	t.Parallel()
	f := start(t, harness.Options{NodeFlags: []string{"--max-txn-ops", "1001"}})
	text, keys := numbered(1000)
	more, _ := numbered(1002)
	f.write(tree{"keys.env": text, "more.env": more})
	lower := f.Nodes[2]
	lower.Kill()
	f.run(1, "more than 1001 operations", "apply", "more.env", "/many/")
	f.run(0, "1000 changed", "apply", "keys.env", "/many/", "--prune")
	s := f.snapshot("/many/")
	f.equal(treeOf(s, "/many/"), keys)

	lower.With("--max-txn-ops", "128")
	lower.Start()
	own := f.ClientOf(2)
	f.Until("the node with the lower limit to catch up", func(ctx context.Context) bool {
		return f.Status(ctx, own, 2).GetRevision() >= s.Revision()
	})
	r, err := own.Range(f.ctx, client.Prefix("/many/"), client.Serializable(), client.ModifiedBetween(s.Revision(), s.Revision()))
	f.must(err)
	if len(r.KVs) != len(keys) {
		t.Errorf("it has %d keys at revision %d", len(r.KVs), s.Revision())
	}
}
