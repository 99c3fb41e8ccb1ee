package e2e

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/certs/authority"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

const apiPort = "443"

// controlPlane is an API server and a controller manager.
type controlPlane struct {
	server, token string
	caFile        string
	ca            []byte
	http          *http.Client
}

func startControlPlane(t *testing.T, bin string) *controlPlane {
	t.Helper()
	request := authority.Request{Kind: certs.Gateway, Name: "api", Hosts: []string{host, "kubernetes.default.svc"}}
	cert := must.In(t).Get(must.In(t).Get(authority.Create(t.TempDir(), false)).Issue(request, false))
	c := &controlPlane{server: "https://" + host + ":" + apiPort, token: rand.Text(), caFile: cert.CA, ca: must.In(t).Get(os.ReadFile(cert.CA))}
	kvorum := filepath.Join(bin, "kvorum")
	c.start(t, kvorum, "dev", "--nodes=1", "--data-dir="+t.TempDir())
	eventually(t, "the API server's storage is ready", func(context.Context) error { return script(`env -i "$1" status --check`, kvorum) })

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(c.ca)
	c.http = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: true}}

	key := must.In(t).Get(x509.MarshalECPrivateKey(must.In(t).Get(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))))
	keyFile := write(t, string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: key})))
	c.start(t, "kube-apiserver", "--etcd-servers=http://127.0.0.1:2379",
		"--bind-address="+host, "--advertise-address="+host, "--secure-port="+apiPort,
		"--tls-cert-file="+cert.Cert, "--tls-private-key-file="+cert.Key,
		"--token-auth-file="+write(t, c.token+",admin,admin,system:masters\n"), "--authorization-mode=RBAC",
		"--service-account-issuer=https://kubernetes.default.svc.cluster.local",
		"--service-account-key-file="+keyFile, "--service-account-signing-key-file="+keyFile,
		"--service-cluster-ip-range=10.0.0.0/16", "--endpoint-reconciler-type=none",
		"--disable-admission-plugins=TaintNodesByCondition") // no kubelet makes a machine ready
	eventually(t, "the API server is ready", func(ctx context.Context) error { return c.call(ctx, http.MethodGet, "/readyz", nil, nil) })
	c.start(t, "kube-controller-manager", "--kubeconfig="+c.kubeconfig(t, "default"), "--leader-elect=false", "--secure-port=0",
		"--controllers=statefulset,deployment,replicaset,job,ttl-after-finished,garbagecollector,serviceaccount,pvc-protection,disruption",
		// The default before Kubernetes 1.37: a rolling update ignores unready pods with lower ordinals.
		"--feature-gates=MaxUnavailableStatefulSet=false")
	return c
}

func (c *controlPlane) start(t *testing.T, program string, args ...string) {
	t.Helper()
	var log bytes.Buffer
	cmd := exec.Command(program, args...)
	cmd.Env = []string{} // no proxy, and no other cluster's configuration
	cmd.Stdout, cmd.Stderr = &log, &log
	must.OK(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have exited
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("%s:\n%s", program, tail(log.String(), 15))
		}
	})
}

// kubeconfig writes the administrator's configuration for a namespace, and returns its path.
func (c *controlPlane) kubeconfig(t *testing.T, namespace string) string {
	return write(t, fmt.Sprintf(`{"apiVersion": "v1", "kind": "Config", "current-context": "test",
		"clusters": [{"name": "test", "cluster": {"server": %q, "certificate-authority": %q}}],
		"users": [{"name": "test", "user": {"token": %q}}],
		"contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": %q}}]}`,
		c.server, c.caFile, c.token, namespace))
}

// open sends a request as the administrator, and returns the body of a successful response.
func (c *controlPlane) open(ctx context.Context, method, path string, body any) (io.ReadCloser, error) {
	var content io.Reader
	if body != nil {
		content = bytes.NewReader(must.OrPanic(json.Marshal(body)))
	}
	req := must.OrPanic(http.NewRequestWithContext(ctx, method, c.server+path, content))
	req.Header.Set("Authorization", "Bearer "+c.token)
	req.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode >= http.StatusMultipleChoices {
		defer resp.Body.Close()
		text, _ := io.ReadAll(resp.Body)
		return nil, fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, text)
	}
	return resp.Body, nil
}

// call is open, and decodes the response into answer unless that is nil.
func (c *controlPlane) call(ctx context.Context, method, path string, body, answer any) error {
	r, err := c.open(ctx, method, path, body)
	if err != nil {
		return err
	}
	defer r.Close()
	if answer == nil {
		return nil
	}
	return json.NewDecoder(r).Decode(answer)
}
