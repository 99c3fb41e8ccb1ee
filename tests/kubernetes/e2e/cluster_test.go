package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

const (
	repository = "../../.."
	// patience ends a wait for something that will never happen.
	patience = 6 * time.Minute
)

// cluster is the Kubernetes cluster that all tests share.
type cluster struct {
	*engine
	*controlPlane
	bin, currentImage string
	addresses         atomic.Int32
}

func TestChart(t *testing.T) {
	bin, programs := os.Getenv("KVORUM_BIN"), os.Getenv("KVORUM_CONTROL_PLANE")
	if bin == "" || programs == "" {
		t.Skip("run make test-kubernetes")
	}
	c := &cluster{engine: startEngine(t), bin: bin}
	c.currentImage = c.image(t, "current", bin)
	c.controlPlane = startControlPlane(t, c.engine, programs, c.currentImage)
	for name, test := range map[string]func(*testing.T, *cluster){
		"Guide": testGuide, "Scale": testScale, "Losses": testLosses, "RollingUpdate": testRollingUpdate,
		"UpgradeFromRelease": testUpgradeFromRelease, "KubectlScale": testKubectlScale, "Manifests": testManifests,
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
		"PATH=" + c.programs + ":" + c.bin + ":" + os.Getenv("PATH"), "HOME=" + s.dir, "DOCKER_HOST=" + os.Getenv("DOCKER_HOST"),
		"KUBECONFIG=" + c.kubeconfig(t, namespace), "NAMESPACE=" + namespace, "CONTAINERS=" + c.name + "-" + namespace,
		"REPOSITORY=" + must.Get(filepath.Abs(repository)),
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
	if [ "$1" = exec ]; then pod=$2; shift 3; docker exec "$CONTAINERS-$pod" "$@"; else command kubectl "$@"; fi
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
