package tokens

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/tests/harness"
)

// The issuers file is that of docs/operate/workload-tokens.md, with the API server's address in
// the place of its service name.
func TestKubernetes(t *testing.T) {
	for _, program := range []string{"kube-apiserver", "kubectl"} {
		if _, err := exec.LookPath(program); err != nil || testing.Short() {
			t.Skip("SKIPPED: needs kube-apiserver and kubectl on the PATH")
		}
	}
	t.Parallel()
	const issuer = "https://kubernetes.default.svc.cluster.local"
	storage := harness.Start(t, harness.Options{Nodes: 1, Gateways: 1, Inside: true, OwnUsers: true})
	address, dir := harness.FreePorts(t, 1)[0], t.TempDir()
	host, port, _ := net.SplitHostPort(address)
	signing := must.TempFile(t, "sa.key", pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(must.In(t).Get(rsa.GenerateKey(rand.Reader, 2048)))}))
	server := harness.Background(t, exec.Command("kube-apiserver", "--etcd-servers", "http://"+storage.Etcd[0], "--cert-dir", dir,
		"--bind-address", host, "--secure-port", port, "--permit-port-sharing", "--permit-address-sharing", "--advertise-address", "192.0.2.1", "--endpoint-reconciler-type", "none",
		"--service-cluster-ip-range", "10.96.0.0/24", "--authorization-mode", "RBAC", "--token-auth-file", must.TempFile(t, "users.csv", "admin,admin,1,system:masters\n"),
		"--service-account-issuer", issuer, "--service-account-key-file", signing, "--service-account-signing-key-file", signing))
	ca := filepath.Join(dir, "apiserver.crt")
	kubectl := func(ctx context.Context, args string) *exec.Cmd {
		connection := []string{"--kubeconfig", "/dev/null", "--cache-dir", dir, "--server", "https://" + address, "--certificate-authority", ca, "--token", "admin"}
		return exec.CommandContext(ctx, "kubectl", slices.Concat(connection, strings.Fields(args))...)
	}
	run := func(args string) string {
		return strings.TrimSpace(harness.Output(t, kubectl(waittest.Context(t), args)))
	}
	storage.Until("the API server", func(ctx context.Context) bool {
		if !server.Running() {
			t.Fatal("the API server has exited")
		}
		return exists(ca) && kubectl(ctx, "get --raw /readyz").Run() == nil
	})
	run("create namespace shop")
	run("create serviceaccount --namespace shop web")
	run("create serviceaccount --namespace shop kvorum")
	run(`run --namespace shop web-0 --image none --overrides {"spec":{"serviceAccountName":"web"}}`)
	const ofPod = "create token --namespace shop web --bound-object-kind Pod --bound-object-name web-0"
	token, forAPIServer := run(ofPod+" --audience kvorum"), run(ofPod)
	bearer := must.TempFile(t, "token", run("create token --namespace shop kvorum"))

	file := fmt.Sprintf("- {name: k8s, issuer: '%s', audience: kvorum, keys-url: 'https://%s/openid/v1/jwks', ca-file: %s, bearer-file: %s}", issuer, address, ca, bearer)
	c := start(t, 1, file, "k8s:system:serviceaccount:shop:web")
	c.awaitKeys()
	t.Logf("the token has %d bytes", len(token))
	c.wantAccess(token)
	if out := c.kvorum(token, "get", key); !strings.Contains(out, "value") {
		t.Errorf("kvorum get: %q", out)
	}
	c.wantRefusal(forAPIServer, "its audience")

	server.Kill()
	c.Nodes[0].Restart()
	c.awaitGateways()
	c.wantAccess(token)
}
