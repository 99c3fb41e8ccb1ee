package recipes

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// starter starts a task of a recipe. Its lines arrive on the channel, which closes at the end.
type starter func(task ...string) <-chan string

// nativeRecipe is a language's page without its KeyValue example, which tests/kvtools runs.
func nativeRecipe(t *testing.T, language string) string {
	t.Helper()
	_, text, _ := strings.Cut(page(t, "recipes/"+language+".md"), "\n## The native protocol\n")
	return text
}

// write puts the code of a page beside its driver.
func write(t *testing.T, dir, language, path string) {
	t.Helper()
	code := blocks(t, nativeRecipe(t, language), language)
	must.WriteFile(t, filepath.Join(dir, path), code)
	must.OK(t, os.CopyFS(dir, os.DirFS(filepath.Join("testdata", language))))
}

func buildGo(t *testing.T, dir string) []string {
	t.Helper()
	write(t, dir, "go", "recipe.go")
	// The files are named: they are in no module, and take the packages of this one.
	harness.Output(t, exec.Command("go", "vet", filepath.Join(dir, "recipe.go"), filepath.Join(dir, "driver.go")))
	harness.Output(t, exec.Command("go", "build", "-o", filepath.Join(dir, "driver"), filepath.Join(dir, "recipe.go"), filepath.Join(dir, "driver.go")))
	return []string{filepath.Join(dir, "driver")}
}

func buildC(t *testing.T, dir string) []string {
	write(t, dir, "c", "recipe.h")
	return []string{harness.CompileC(t, filepath.Join(dir, "driver.c"))}
}

func buildJava(t *testing.T, dir string) []string {
	t.Helper()
	must.WriteFile(t, filepath.Join(dir, "Probe.java"), "class Probe { io.nats.client.Nats x; }")
	classes := dir + string(filepath.ListSeparator) + os.Getenv("CLASSPATH")
	if exec.Command("javac", "-cp", classes, filepath.Join(dir, "Probe.java")).Run() != nil {
		t.Skip("SKIPPED: no test of the recipe in Java without javac, and jnats in the CLASSPATH")
	}
	write(t, dir, "java", "Kv.java")
	harness.Output(t, exec.Command("javac", "-cp", classes, filepath.Join(dir, "Kv.java"), filepath.Join(dir, "Driver.java")))
	return []string{"java", "-cp", classes, "Driver"}
}

// program runs tasks as processes that are called with the cluster's nodes.
func program(t *testing.T, c *harness.Cluster, command []string) starter {
	t.Helper()
	return func(task ...string) <-chan string {
		args := append(append(command[1:len(command):len(command)], strings.Join(c.URLs, ",")), task...)
		bounded, cancel := context.WithTimeout(t.Context(), patience)
		t.Cleanup(cancel)
		cmd := exec.CommandContext(bounded, command[0], args...)
		cmd.Stderr, cmd.Env = os.Stderr, append(os.Environ(), "LC_ALL=C.UTF-8") // Java decodes its arguments
		out, err := cmd.StdoutPipe()
		must.OK(t, err)
		must.OK(t, cmd.Start())
		lines := make(chan string, 10_000)
		go func() {
			defer close(lines)
			for in := bufio.NewScanner(out); in.Scan(); {
				lines <- in.Text()
			}
			if err := cmd.Wait(); err != nil {
				lines <- err.Error()
			}
		}()
		return lines
	}
}

// Each recipe does what its page promises while nodes and fan-outs are killed.
func TestRecipes(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	t.Parallel()
	c := harness.Start(t, harness.Options{Fanouts: 2})
	for language, recipe := range map[string]func(*testing.T) starter{
		"go":   func(t *testing.T) starter { return program(t, c, buildGo(t, t.TempDir())) },
		"c":    func(t *testing.T) starter { return program(t, c, buildC(t, t.TempDir())) },
		"java": func(t *testing.T) starter { return program(t, c, buildJava(t, t.TempDir())) },
	} {
		t.Run(language, func(t *testing.T) {
			start := recipe(t)
			ctx, cancel := context.WithTimeout(t.Context(), 4*patience)
			defer cancel()
			key := "/recipes/" + language
			if language == "c" {
				testFollow(ctx, t, c, key+"/follow", start)
				testErrors(t, key+"/errors", start, "too_large", "closed", "closed")
			} else {
				testWatch(ctx, t, c, key+"/watch", start)
			}
			testKeys(ctx, t, c, language, start)
			testCount(ctx, t, c, key+"/count", start)
			testLock(ctx, t, c, key+"/lock", start)
		})
	}
}

// testErrors checks that permanent errors are not retried as timeouts.
func testErrors(t *testing.T, prefix string, start starter, want ...string) {
	t.Helper()
	var got []string
	for line := range start("errors", prefix, "0") {
		got = append(got, line)
	}
	if !slices.Equal(got, want) {
		t.Errorf("errors: %q, want %q", got, want)
	}
}

// killed ends a process while f runs.
func killed(p *harness.Process, f func()) {
	p.Kill()
	f()
	p.Start()
}

// testCount has two programs count while the leader dies: nothing is lost or done twice.
func testCount(ctx context.Context, t *testing.T, c *harness.Cluster, key string, start starter) {
	t.Helper()
	cl := c.Client()
	one, two := start("count", key, "100"), start("count", key, "100")
	c.Until("they count", func(ctx context.Context) bool {
		kv, err := cl.Get(ctx, key)
		return err == nil && len(kv.Value) > 1
	})
	killed(c.Nodes[c.Leader()], func() {
		for _, lines := range []<-chan string{one, two} {
			for line := range lines {
				t.Errorf("count: %s", line)
			}
		}
	})
	kv, err := cl.Get(ctx, key)
	if err != nil || string(kv.Value) != "200" {
		t.Errorf("twice 100 is %q, %v", kv.Value, err)
	}
}

// testWatch has a program follow a prefix while a fan-out and a node die.
func testWatch(ctx context.Context, t *testing.T, c *harness.Cluster, prefix string, start starter) {
	t.Helper()
	cl := c.Client()
	put := func(key, value string) {
		t.Helper()
		must.OK(t, must.Err(cl.Put(ctx, prefix+key, []byte(value))))
	}
	put("/first", "there")
	put("x", "outside")
	lines := start("follow", prefix, "0")
	expect := func(line string) {
		t.Helper()
		if got := <-lines; got != prefix+line {
			t.Fatalf("watch: %q, want %q", got, prefix+line)
		}
	}
	expect("/first there")
	changes := func(from, to int) {
		for i := from; i < to; i++ {
			put("/a.b", fmt.Sprint(i))
		}
	}
	changes(0, 50)
	killed(c.Fanouts[0], func() { changes(50, 100) })
	killed(c.Fanouts[1], func() { changes(100, 150) })
	killed(c.Nodes[c.Leader()], func() { changes(150, 200) })
	for i := range 200 {
		expect(fmt.Sprintf("/a.b %d", i))
	}
	must.OK(t, must.Err(cl.Delete(ctx, prefix+"/first")))
	put("/ü */end", "end")
	expect("/first deleted")
	expect("/ü */end end")
	for line := range lines {
		t.Errorf("watch: %s", line)
	}
}

// testFollow has a program follow one key while a fan-out and a node die. It may leave out values, but not the last.
func testFollow(ctx context.Context, t *testing.T, c *harness.Cluster, key string, start starter) {
	t.Helper()
	cl := c.Client()
	put := func(value string) {
		t.Helper()
		must.OK(t, must.Err(cl.Put(ctx, key, []byte(value))))
	}
	lines := start("follow", key, "0")
	if got := <-lines; got != key+" deleted" {
		t.Fatalf("follow: %q", got)
	}
	for i, p := range []*harness.Process{c.Fanouts[0], c.Fanouts[1], c.Nodes[c.Leader()]} {
		killed(p, func() { put(fmt.Sprint(i)) })
		for got, more := "", true; got != fmt.Sprint(key, " ", i); got, more = <-lines {
			if !more {
				t.Fatalf("follow ends before %d", i)
			}
		}
	}
	put("end")
	if got := <-lines; got != key+" end" {
		t.Errorf("follow: %q", got)
	}
	for line := range lines {
		t.Errorf("follow: %s", line)
	}
}

// testLock has two programs want a lock, takes it from the first, and sees it stopped.
func testLock(ctx context.Context, t *testing.T, c *harness.Cluster, name string, start starter) {
	t.Helper()
	cl := c.Client()
	var fences [2]int64
	var held [2]bool
	one := start("lock", name, "100")
	must.OK(t, must.Err(fmt.Sscanf(<-one, "held %d %t", &fences[0], &held[0])))
	two := start("lock", name, "1")
	c.Until("the second waits", func(ctx context.Context) bool {
		r, err := cl.Range(ctx, client.Prefix(name+"/"))
		return err == nil && r.Count == 2
	})
	r, err := cl.Range(ctx, client.Prefix(name+"/"))
	must.OK(t, err)
	for _, kv := range r.KVs {
		if kv.CreateRevision == fences[0] {
			must.OK(t, must.Err(cl.RevokeLease(ctx, kv.Lease)))
		}
	}
	if got := <-one; got != "lost not_held false" {
		t.Errorf("who loses the lock says %q", got)
	}
	must.OK(t, must.Err(fmt.Sscanf(<-two, "held %d %t", &fences[1], &held[1])))
	if fences[1] <= fences[0] || held != [2]bool{true, true} {
		t.Errorf("fences %v, could write %v", fences, held)
	}
	if got := <-two; got != "done" {
		t.Errorf("who keeps the lock says %q", got)
	}
}
