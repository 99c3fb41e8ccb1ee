package containers

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
)

// testSeed starts the guide's services for own users and keys three times, as plain processes.
func testSeed(t *testing.T) {
	_, section, _ := strings.Cut(string(must.ReadFile(t, filepath.Join(repository, "docs/reference/deployment.md"))), "## Loading users and keys with Compose\n")
	files := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(section, 2)
	override := filepath.Join(t.TempDir(), "seed.yml")
	must.WriteFile(t, override, files[1][1])
	s := processStack(t, plainFile, secureFile, override)
	s.env = append(s.env, "APP_PASSWORD=first")
	volumes := s.engine.(*processes).volumes
	must.OK(t, os.Mkdir(filepath.Join(volumes, "seed"), 0o755))
	must.WriteFile(t, filepath.Join(volumes, "seed/users.yaml"), files[0][1])
	must.WriteFile(t, filepath.Join(volumes, "seed/keys.yaml"), "db: {host: first}")
	s.up()
	ca := filepath.Join(volumes, "certs/ca.crt")
	logIn := func(password string) *client.Client {
		c := must.In(t).Get(s.logIn(t.Context(), ca, nats.UserInfo("app", password)))
		t.Cleanup(func() { c.Close() })
		return c
	}
	app := logIn("first")

	must.WriteFile(t, filepath.Join(volumes, "seed/keys.yaml"), "db: {host: second}")
	s.run("up", "--detach")
	for _, service := range []string{"seed-users", "seed-keys"} {
		if log := s.run("logs", service); !strings.Contains(log, "no changes") {
			t.Errorf("the second run of %s:\n%s", service, log)
		}
	}
	must.OK(t, must.Err(app.Put(t.Context(), "/app/a", nil)))
	host, _ := must.In(t).Get(app.Snapshot(t.Context(), client.Prefix("/config/"))).Get("/config/db/host")
	if n := app.Conn().Stats().Reconnects; n != 0 || string(host.Value) != "first" {
		t.Errorf("after the second run: %d reconnects, and the value %q", n, host.Value)
	}

	s.env = append(s.env, "APP_PASSWORD=second")
	s.run("up", "--detach")
	logIn("second")
	if c, err := s.logIn(t.Context(), ca, nats.UserInfo("app", "first")); err == nil {
		c.Close()
		t.Error("the replaced password still works")
	}
}
