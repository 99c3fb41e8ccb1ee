package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	repository = "../../.."
	// patience ends a wait for something that will never happen.
	patience = 6 * time.Minute
)

// cluster is the Kubernetes cluster that all tests share.
type cluster struct {
	*network
	*controlPlane
	bin  string // the directory with today's programs
	pods string // has a directory NAMESPACE/NAME for each pod
}

func TestChart(t *testing.T) {
	bin := os.Getenv("KVORUM_TEST_KUBERNETES")
	if bin == "" {
		t.Skip("run make test-kubernetes")
	}
	c := &cluster{network: startNetwork(t), bin: bin, pods: t.TempDir()}
	c.controlPlane = startControlPlane(t, bin)
	t.Run("Placement", func(t *testing.T) { testPlacement(t, c) })
	for name, test := range map[string]func(*testing.T, *cluster){
		"Guide": testGuide, "Scale": testScale, "Losses": testLosses, "RollingUpdate": testRollingUpdate,
		"UpgradeFromLastRelease": testUpgrade, "RestoreWithoutAMachine": testRestoreWithoutAMachine,
		"LostVolumes": testLostVolumes, "Settings": testSettings, "Revocation": testRevocation, "KubectlScale": testKubectlScale, "Manifests": testManifests,
		"GeneratedSecret": testGeneratedSecret,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, c)
		})
	}
}

// shell is an administrator's terminal for one namespace.
type shell struct {
	t   *testing.T
	dir string
	env []string
}

// shell creates a namespace that enforces the Pod Security Standard "restricted". Its pods stay
// pending unless the test starts a kubelet.
func (c *cluster) shell(t *testing.T, namespace string) *shell {
	s := &shell{t: t, dir: t.TempDir()}
	s.env = []string{
		"PATH=" + c.bin + ":" + os.Getenv("PATH"), "HOME=" + s.dir, "KUBECONFIG=" + c.kubeconfig(t, namespace),
		"NAMESPACE=" + namespace, "PODS=" + filepath.Join(c.pods, namespace),
		"REPOSITORY=" + must.In(t).Get(filepath.Abs(repository)),
	}
	s.run(`mkdir deploy && cp -r "$REPOSITORY/deploy/kubernetes" deploy/
		kubectl apply --server-side -f - <<-END
		{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "$NAMESPACE", "labels":
		  {"pod-security.kubernetes.io/enforce": "restricted", "pod-security.kubernetes.io/warn": "restricted"}}}
		END
		kubectl wait --for=create serviceaccount/default --timeout=5m`)
	return s
}

// prelude replaces "kubectl exec POD -- COMMAND", which needs a real kubelet.
const prelude = `kubectl() {
	if [ "$1" = exec ]; then pod=$2; shift 3; sh "$PODS/$pod/exec" "$@"; else command kubectl "$@"; fi
}
`

func (s *shell) try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, "sh", "-ec", prelude+script)
	cmd.Dir, cmd.Env, cmd.Stderr, cmd.WaitDelay = s.dir, s.env, &stderr, time.Second
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s\n%w\n%s%s", script, err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), err
}

// run returns the standard output of a script, which must succeed.
func (s *shell) run(script string) string {
	s.t.Helper()
	s.t.Log(time.Now().Format(time.TimeOnly), strings.SplitN(script, "\n", 2)[0])
	out, err := s.try(script)
	must.OK(s.t, err)
	return out
}

func (s *shell) expect(script, want string) {
	s.t.Helper()
	if got := s.run(script); got != want {
		s.t.Errorf("%s\nprints %q, want %q", script, got, want)
	}
}

// fails runs a script that must fail with a message.
func (s *shell) fails(script, want string) {
	s.t.Helper()
	if _, err := s.try(script); err == nil || !strings.Contains(strings.TrimPrefix(err.Error(), script), want) {
		s.t.Errorf("%s\nmust fail with %q: %v", script, want, err)
	}
}

// warns runs a script that must succeed, and print a message.
func (s *shell) warns(script, want string) {
	s.t.Helper()
	if got := s.run(script); !strings.Contains(got, want) {
		s.t.Errorf("%s\nmust print %q:\n%s", script, want, got)
	}
}

func eventually(t *testing.T, what string, check func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := wait.Retry(ctx, 500*time.Millisecond, func() error { return check(ctx) }); err != nil {
		t.Fatalf("not within %v: %s: %v", patience, what, err)
	}
}

// write returns the path of a new file.
func write(t *testing.T, content string) string {
	path := filepath.Join(t.TempDir(), "file")
	must.OK(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func tail(text string, lines int) string {
	all := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}
