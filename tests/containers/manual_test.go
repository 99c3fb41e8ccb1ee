package containers

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

const composeGuide = "docs/install/compose.md"

// runREADME runs the requests of the README's quick start on the host, and its kvorum commands in a container.
func (s *stack) runREADME() {
	text, err := os.ReadFile(filepath.Join(repository, "README.md"))
	must.OK(s.t, err)
	printed := map[string]string{}
	env := []string{"NATS_URL=" + s.urls[0], "PATH=" + filepath.Dir(harness.NATSCLI(s.t)) + ":" + os.Getenv("PATH")}
	for _, m := range regexp.MustCompile(`(?m)^\$ (nats req .*kv\.(\w+).*)`).FindAllStringSubmatch(string(text), -1) {
		printed[m[2]] = output(s.t, repository, env, "sh", "-c", m[1])
	}
	for _, m := range regexp.MustCompile(`(?m)^\$ (kvorum .*)`).FindAllStringSubmatch(string(text), -1) {
		command := strings.Fields(m[1])
		printed[command[1]] = s.run(append([]string{"exec", "-T", "node-1"}, command...)...)
	}
	if !strings.Contains(printed["get"], "10.0.0.6") || !strings.Contains(printed["log"], "10.0.0.7") || !strings.Contains(printed["lock"], "10.0.0.6") {
		s.t.Errorf("get, log and lock do not print the first, the second and the restored value: %q", printed)
	}
}

// commands returns the indented blocks below a heading of a page, which must have at least so many.
func (s *stack) commands(page, heading string, blocks int) []string {
	s.t.Helper()
	found := must.CodeBlocks(s.t, filepath.Join(repository, page))[heading]
	if len(found) < blocks {
		s.t.Fatalf("%s has %d blocks of commands below %q, want %d", page, len(found), heading, blocks)
	}
	return found
}

// restore saves the stack, removes it with its volumes, and starts another one from the backup.
func (s *stack) restore() {
	s.t.Helper()
	blocks := s.commands(composeGuide, "Back up and restore", 2)
	s.runScript(s.env, blocks[0]+blocks[1])
}

// recoverMajority starts a new stack from the data of node-1.
func (s *stack) recoverMajority() {
	s.t.Helper()
	s.runScript(s.env, s.commands(composeGuide, "Recover a lost majority", 1)[0]+s.commands(composeGuide, "Back up and restore", 2)[1])
}

// replaceSecret gives the stack a secret of its own. Compose would read .env from the repository, so
// the test passes on what the commands write there.
func (s *stack) replaceSecret() {
	s.t.Helper()
	dotenv := filepath.Join(s.home, ".env")
	inHome := strings.NewReplacer("~/", s.home+"/", "$HOME/", s.home+"/", " .env", " "+dotenv)
	prepare, up, _ := strings.Cut(inHome.Replace(s.commands(composeGuide, "Replace the secret", 1)[0]), "docker compose")
	s.runScript(s.env, "umask 077\n"+prepare)
	s.env = append(s.env, strings.TrimSpace(string(must.ReadFile(s.t, dotenv))))
	s.runScript(s.env, "docker compose"+up)
}

// connectOwnService adds the guide's subscriber to the stack. In a container, that needs an image registry.
func (s *stack) connectOwnService() {
	s.t.Helper()
	const heading = "Connect your service"
	_, section, _ := strings.Cut(string(must.ReadFile(s.t, filepath.Join(repository, composeGuide))), "## "+heading+"\n")
	_, text, _ := strings.Cut(section, "```yaml\n")
	text, rest, _ := strings.Cut(text, "```")
	override := filepath.Join(s.home, "docker-compose.override.yml")
	must.WriteFile(s.t, override, text)
	s.env = append(s.env, "COMPOSE_FILE="+plainFile+":"+override)
	script := strings.Join(regexp.MustCompile(`(?m)^    docker .*\n`).FindAllString(strings.Split(rest, "```")[0], -1), "")
	s.eventually("the service has the event", func() error { // the put may come before it has subscribed
		s.runScript(s.env, script)
		if log := s.run("logs", "app"); !strings.Contains(log, "kvwatch.db.primary") {
			return fmt.Errorf("its log is:\n%s", log)
		}
		return nil
	})
}
