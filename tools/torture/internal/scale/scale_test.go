package scale

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

const repository = "../../../.."

// large matches minutes and hours, megabytes and more, and counts from 10,000.
var large = regexp.MustCompile(`time\.(Minute|Hour)|<< ?(1[4-9]|2\d|30)\b|^\d{2,3}_\d{3}$`)

func TestEveryLargeConstantIsListed(t *testing.T) {
	listed := thresholds(table)
	err := walk(repository, func(f sourceFile) error {
		for _, c := range f.constants {
			if _, ok := listed[c.threshold]; !ok && large.MatchString(f.text[c.start:c.end]) {
				t.Errorf("%s %s = %s: give it a soak value in thresholds.txt, or list it under the reason why it needs none", c.dir, c.name, f.text[c.start:c.end])
			}
		}
		return nil
	})
	must.OK(t, err)
}

func TestEveryListedConstantExists(t *testing.T) {
	must.OK(t, must.Err(Overlay(repository, t.TempDir())))
	if _, err := overlay(repository, t.TempDir(), thresholds("libs/api Missing")); err == nil || !strings.Contains(err.Error(), "Missing") {
		t.Errorf("a constant that does not exist: %v", err)
	}
}

func TestOverlayChangesTheProgram(t *testing.T) {
	root := t.TempDir()
	for _, dir := range productDirs {
		must.OK(t, os.MkdirAll(filepath.Join(root, dir), 0o700))
	}
	program := filepath.Join(root, "services", "main.go")
	source := "package main\nconst (\na, b = 1 << 20, 2\nc = 3\nd = 2 * a\n)\nfunc main() { print(a, b, c, d) }\n"
	must.WriteFile(t, program, source)
	file, err := overlay(root, t.TempDir(), thresholds("# comment\n\nservices a c = 1 + 3 # = 9\nservices b\n"))
	must.OK(t, err)
	if out, err := exec.Command("go", "run", "-overlay", file, program).CombinedOutput(); err != nil || string(out) != "4248" {
		t.Errorf("the program printed %q, %v; want 4248", out, err)
	}
}
