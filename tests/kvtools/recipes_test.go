package kvtools

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

func buildGo(t testing.TB, source string) string {
	t.Helper()
	program := filepath.Join(t.TempDir(), "program")
	harness.Output(t, exec.Command("go", "build", "-o", program, source))
	return program
}

// The programs around the KeyValue example of a recipe.
const (
	cProgram = `#include <stdio.h>
#include <nats/nats.h>
int main(int argc, char **argv) { const char *url = argv[argc - 1]; setvbuf(stdout, NULL, _IOLBF, 0);
%s
}`
	goProgram = `package main
import ("context"; "fmt"; "os"; "github.com/nats-io/nats.go"; "github.com/nats-io/nats.go/jetstream")
func main() { ctx, url := context.Background(), os.Args[1]
%s
}`
)

// The KeyValue example of a recipe writes a key, and watches it.
func TestRecipes(t *testing.T) {
	t.Parallel()
	for language, r := range map[string]struct {
		page    string
		program string
		build   func(testing.TB, string) string
	}{
		"c":  {"examples/c/README.md", cProgram, harness.CompileC},
		"go": {"docs/use/recipes/go.md", goProgram, buildGo},
	} {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			page := must.ReadFile(t, "../../"+r.page)
			_, section, _ := strings.Cut(string(page), "\n## The KeyValue API\n")
			_, code, _ := strings.Cut(section, "\n```"+language+"\n")
			code, _, _ = strings.Cut(code, "\n```")
			source := filepath.Join(t.TempDir(), "main."+language)
			must.WriteFile(t, source, fmt.Appendf(nil, r.program, strings.Replace(code, `"nats://127.0.0.1:4222"`, "url", 1)))
			program, ctx := r.build(t, source), bounded(t)
			c := harness.Start(t, harness.Options{Nodes: 1, NatsKV: true})
			await := harness.Background(t, exec.CommandContext(ctx, program, c.URLs[0])).AwaitLog
			await("primary 10.0.0.2")
			must.OK(t, must.Err(c.Client().Put(ctx, "/db/replicas/a", []byte("native"))))
			await("replicas.a native")
		})
	}
}
