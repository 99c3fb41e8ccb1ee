// Package packages installs the product's packages on machines with systemd, which it boots
// from a fresh Debian, each in namespaces of its own with a network that only they have. What
// it types there is what docs/install/machines.md says.
//
// It needs root, mmdebstrap, systemd-nspawn and ip, and runs with KVORUM_TEST_PACKAGES=1.
package packages

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// patience bounds what would never finish.
const patience = 10 * time.Minute

// host runs a program on this machine and returns what it printed.
func host(t *testing.T, env []string, name string, args ...string) string {
	t.Helper()
	out, err := try(env, "", name, args...)
	must.OK(t, err)
	return out
}

func try(env []string, input, name string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env = append(os.Environ(), env...)
	cmd.Stdin = bytes.NewReader([]byte(input))
	var all bytes.Buffer
	cmd.Stdout, cmd.Stderr = &all, &all
	if err := cmd.Run(); err != nil {
		return "", &failure{cmd.String(), err, all.String()}
	}
	return all.String(), nil
}

type failure struct {
	command string
	err     error
	output  string
}

func (f *failure) Error() string { return f.command + ": " + f.err.Error() + "\n" + f.output }
