package containers

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// restore runs the commands with which docs/operate/backup.md saves a stack, removes it with its
// volumes, and begins another one from the backup.
func (s *stack) restore(t *testing.T) {
	t.Helper()
	s.runScript(t, s.restoreScript(t))
}

func (s *stack) restoreScript(t *testing.T) string {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(s.repo, "docs/operate/backup.md"))
	must.OK(t, err)
	_, section, _ := strings.Cut(string(page), "### With the compose file\n")
	_, script, _ := strings.Cut(section, "\n\n    ")
	script, _, found := strings.Cut(script, "\n\nWith ")
	if !found {
		t.Fatal("docs/operate/backup.md does not tell how to restore with the compose file")
	}
	return script
}

// recoverMajority runs the commands with which docs/install/compose.md starts a new stack from the data of node-1.
func (s *stack) recoverMajority(t *testing.T) {
	t.Helper()
	page := must.ReadFile(t, filepath.Join(s.repo, "docs/install/compose.md"))
	_, section, _ := strings.Cut(string(page), "## Recover a lost majority\n")
	section, _, _ = strings.Cut(section, "\n## ")
	commands := regexp.MustCompile(`(?m)^    .*`).FindAllString(section, -1)
	if len(commands) == 0 {
		t.Fatal("docs/install/compose.md does not tell how to recover a lost majority")
	}
	_, restore, _ := strings.Cut(s.restoreScript(t), "\n\n") // what follows the save
	s.runScript(t, strings.Join(append(commands, restore), "\n"))
}

// runScript runs commands of the manual on the stack.
func (s *stack) runScript(t *testing.T, script string) {
	t.Helper()
	script = strings.ReplaceAll(script, "docker compose", strings.Join(s.compose, " "))
	// The backup is written to the folder where the commands run.
	env := append(s.env, "COMPOSE_PROJECT_NAME="+s.project, "COMPOSE_FILE="+filepath.Join(s.repo, plainFile))
	output(t, t.TempDir(), env, "sh", "-euc", script)
}
