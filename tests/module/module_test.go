// Package module tests that a git URL and a commit are enough to get the Go
// client and to install the programs, and that the client brings few modules
// into the programs that import it.
package module

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

const (
	product    = "github.com/kvorum/kvorum"
	modulesMax = 9 // in a program that uses the client: itself, Kvorum, nats.go and protobuf with what they need
)

const program = `package main

import (
	"context"

	"` + product + `/libs/client"
)

func main() {
	if _, err := client.Connect(context.Background(), "nats://127.0.0.1:4222"); err != nil {
		panic(err)
	}
}
`

// A program outside this clone gets the client, and somebody installs the command
// line, from a repository that has this source as its only commit.
func TestFromAnotherModule(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("no module can be got from a repository here: git is missing")
	}
	repo, user, bin := t.TempDir(), t.TempDir(), t.TempDir()
	commit := commitSource(t, repo)
	// Git finds the repository where its URL says, and nothing in the network. Other
	// modules come from this machine's cache.
	cached := filepath.Join(output(t, ".", nil, "go", "env", "GOMODCACHE"), "cache", "download")
	env := []string{
		"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=url.file://" + repo + ".insteadOf", "GIT_CONFIG_VALUE_0=https://" + product,
		"GIT_ALLOW_PROTOCOL=file", "GOPRIVATE=" + product, "GOPROXY=file://" + cached, "GOSUMDB=off", "GOWORK=off",
		"GOMODCACHE=" + t.TempDir(), "GOBIN=" + bin, "CGO_ENABLED=0", "GOGC=300",
		// Each commit is a new version of the module, which the build cache cannot have. Optimising it would only take time.
		"GOFLAGS=-modcacherw -trimpath -ldflags=-w '-gcflags=" + product + "/...=-N -l -dwarf=false'",
	}

	must.WriteFile(t, filepath.Join(user, "main.go"), program)
	output(t, user, env, "go", "mod", "init", "example.org/user")
	output(t, user, env, "go", "get", product+"/libs/client@"+commit)
	output(t, user, env, "go", "build", "-o", bin, ".")
	modules := strings.Fields(output(t, user, env, "go", "list", "-deps", "-f", "{{with .Module}}{{.Path}}{{end}}", "."))
	slices.Sort(modules)
	modules = slices.Compact(modules)
	if len(modules) > modulesMax {
		t.Errorf("a program that uses the client has %d modules, at most %d are allowed: %v", len(modules), modulesMax, modules)
	}

	output(t, user, env, "go", "install", product+"/tools/kvorum@"+commit)
	if got := output(t, user, nil, filepath.Join(bin, "kvorum"), "version"); got != "kvorum "+svc.ProgramVersion() {
		t.Errorf("kvorum version prints %q, want %s", got, svc.ProgramVersion())
	}
}

// commitSource makes a repository of what this checkout has, committed or not.
func commitSource(t *testing.T, repo string) (commit string) {
	t.Helper()
	git := func(args ...string) string {
		return output(t, "../..", nil, "git", append([]string{"--git-dir", repo, "--work-tree", "."}, args...)...)
	}
	git("init", "--quiet")
	git("add", "--all")
	git("-c", "user.name=test", "-c", "user.email=test@example.org", "commit", "--quiet", "--message", "all")
	return git("rev-parse", "HEAD")
}

// output runs a command, heedless of the git settings of whoever runs the test.
func output(t *testing.T, dir string, env []string, name string, args ...string) string {
	t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Dir = dir
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "GIT_") })
	cmd.Env = append(append(cmd.Env, "GIT_CONFIG_GLOBAL="+os.DevNull, "GIT_CONFIG_NOSYSTEM=1"), env...)
	return strings.TrimSpace(harness.Output(t, cmd))
}
