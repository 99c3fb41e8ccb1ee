package module

import (
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// snippetImports are the packages that a snippet may use without importing them.
var snippetImports = []string{
	"context", "crypto/rand", "errors", "fmt", "log", "slices", "strconv", "strings", "sync", "testing", "time",
	"github.com/nats-io/nats.go", "github.com/nats-io/nats.go/jetstream",
	product + "/libs/api", product + "/libs/client", product + "/libs/kvorumtest",
}

// These declare what the guides leave to the reader.
const (
	snippetFunctions = `
var serve, work func(context.Context, client.Compare) error
var startMyApp func(*testing.T, string) any
`
	snippetParameters = "ctx context.Context, c *client.Client, session *client.Session, servers, name string"
)

var goSnippet = regexp.MustCompile("(?ms)^```go\n(.*?)^```$")

func TestGoSnippetsOfTheGuidesCompile(t *testing.T) {
	exports := map[string]string{}
	list := output(t, ".", nil, "go", append([]string{"list", "-export", "-deps", "-f", "{{.ImportPath}} {{.Export}}"}, snippetImports...)...)
	for line := range strings.SplitSeq(list, "\n") {
		name, file, _ := strings.Cut(line, " ")
		exports[name] = file
	}
	files := token.NewFileSet()
	packages := importer.ForCompiler(files, "gc", func(name string) (io.ReadCloser, error) { return os.Open(exports[name]) })

	for page := range strings.SplitSeq(output(t, "../..", nil, "git", "grep", "-l", "^```go", "--", "*.md"), "\n") {
		for _, match := range goSnippet.FindAllStringSubmatch(string(must.ReadFile(t, path.Join("../..", page))), -1) {
			file, err := parser.ParseFile(files, page, sourceOf(match[1]), 0)
			must.OK(t, err)
			config := types.Config{Importer: packages, Error: func(err error) {
				// A snippet may leave variables and imports unused.
				if text := err.Error(); !strings.Contains(text, "and not used") {
					t.Errorf("%v, in\n%s", err, match[1])
				}
			}}
			_, _ = config.Check("snippet", files, []*ast.File{file}, nil) // Error gets all errors
		}
	}
}

// sourceOf completes a snippet, which has either declarations or statements, to a file.
func sourceOf(snippet string) string {
	source := "package snippet\n"
	for _, name := range snippetImports {
		if !strings.Contains(snippet, `"`+name+`"`) {
			source += "import \"" + name + "\"\n"
		}
	}
	if _, err := parser.ParseFile(token.NewFileSet(), "", source+snippet, 0); err != nil {
		snippet = "func _(" + snippetParameters + ") error {{\n" + snippet + "}\nreturn nil\n}\n"
	}
	return source + snippet + snippetFunctions
}
