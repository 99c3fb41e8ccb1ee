package recipes

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/subject"
	"github.com/kvorum/kvorum/tests/harness"
)

// keys has one or more for each rule of the encoding, and pairs that a wrong encoding confuses.
var keys = []string{"a/token", "b/token", "/~/a/token", "/~", "~", "/~x/~", "/", "//k//", "/k/a.b c/*/>/%2E", "é/€😀"}

// testKeys checks that a recipe writes and watches exactly the key that it is given, or refuses it.
func testKeys(ctx context.Context, t *testing.T, c *harness.Cluster, language string, start starter) {
	t.Helper()
	cl := c.Client()
	running := map[string]<-chan string{}
	for _, key := range keys {
		running[key] = start("count", key, "1")
	}
	for key, lines := range running {
		for line := range lines {
			t.Errorf("count %q: %s", key, line)
		}
	}
	for _, key := range keys {
		if res, err := cl.Delete(ctx, key); err != nil || res.Deleted != 1 {
			t.Fatalf("%q was not written: %v", key, err)
		}
	}
	for _, task := range [][]string{{"count", ""}, {"follow", ""}, {"follow", strings.Repeat("/deep", 20)}} {
		if line := <-start(task[0], task[1], "1"); !strings.Contains(line, "bad_key") && line != "exit status 1" {
			t.Errorf("%q is not refused: %q", task, line)
		}
	}
	for _, prefix := range []string{"/" + language + "/", language + ".é */", "/~/" + language + "//"} {
		key := prefix + "k"
		if language == "c" { // it follows one key
			key = prefix
		}
		must.OK(t, must.Err(cl.Put(ctx, key, []byte("first"))))
		lines := start("follow", prefix, "0")
		if got := <-lines; got != key+" first" {
			t.Fatalf("watch of %q: %q", prefix, got)
		}
		must.OK(t, must.Err(cl.Put(ctx, key, []byte("end"))))
		if got := <-lines; got != key+" end" {
			t.Errorf("watch of %q: %q", prefix, got)
		}
	}
}

// The encoding of keys needs no NATS client, so it is tested in the languages whose client may be missing.
func TestKeyEncoding(t *testing.T) {
	if testing.Short() {
		t.Skip("runs compilers")
	}
	for _, l := range []struct{ language, compiler, file, functions, program, run string }{
		{"rust", "rustc", "main.rs", `(?s)pub fn tokens.*?\n}\n`,
			`FUNCTIONS fn main() { for key in std::env::args().skip(1) { println!("{}", tokens(&key)); } }`,
			`rustc --edition 2021 main.rs && ./main "$@"`},
		{"java", "javac", "Main.java", `(?s)static String tokens.*?static byte\[\] utf8.*?\n    }\n`,
			`import java.util.*; import static java.nio.charset.StandardCharsets.UTF_8;
			class Main {
				public static void main(String[] keys) { for (String key : keys) System.out.println(tokens(key)); }
				static class KvException extends RuntimeException { KvException(String kind, String message) {} }
				FUNCTIONS
			}`,
			`java Main.java "$@"`},
	} {
		t.Run(l.language, func(t *testing.T) {
			if exec.Command(l.compiler, "--version").Run() != nil {
				t.Skipf("SKIPPED: no test of the key encoding in %s without %s", l.language, l.compiler)
			}
			functions := regexp.MustCompile(l.functions).FindString(nativeRecipe(t, l.language))
			cmd := exec.Command("sh", append([]string{"-c", l.run, "sh"}, keys...)...)
			cmd.Dir, cmd.Env = t.TempDir(), append(os.Environ(), "LC_ALL=C.UTF-8")
			must.WriteFile(t, filepath.Join(cmd.Dir, l.file), []byte(strings.Replace(l.program, "FUNCTIONS", functions, 1)))
			var want strings.Builder
			for _, key := range keys {
				tokens, err := subject.Encode([]byte(key))
				must.OK(t, err)
				want.WriteString(tokens + "\n")
			}
			if got := harness.Output(t, cmd); !strings.HasSuffix("\n"+got, "\n"+want.String()) { // after the compiler's notes
				t.Errorf("got\n%swant\n%s", got, &want)
			}
		})
	}
}
