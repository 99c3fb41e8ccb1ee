package kubernetes

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

// clientRate is the limit of requests per second for each controller and for the scheduler. With the controllers'
// default of 20, a run takes five times as long.
const clientRate = "100"

func (r *run) startControlPlane(storeURLs []string) (*apiClient, error) {
	addresses, err := procs.FreePorts(1)
	if err != nil {
		return nil, err
	}
	host, port, err := net.SplitHostPort(addresses[0])
	if err != nil {
		return nil, err
	}
	config := r.userTLS.Clone()
	config.GetClientCertificate = nil
	api := &apiClient{url: "https://" + addresses[0], token: r.token, http: &http.Client{Transport: &http.Transport{TLSClientConfig: config, ForceAttemptHTTP2: true}}}
	err = r.start(&r.controlPlane, "kube-apiserver", "kube-apiserver", "--etcd-servers="+strings.Join(storeURLs, ","),
		"--etcd-cafile="+r.user.CA, "--etcd-certfile="+r.user.Cert, "--etcd-keyfile="+r.user.Key,
		"--bind-address="+host, "--advertise-address="+host, "--secure-port="+port, "--tls-cert-file="+r.gateway.Cert, "--tls-private-key-file="+r.gateway.Key,
		"--token-auth-file="+r.tokenFile, "--authorization-mode=RBAC", "--service-account-issuer=https://kubernetes.default.svc.cluster.local",
		"--service-account-key-file="+r.gateway.Cert, "--service-account-signing-key-file="+r.gateway.Key,
		"--service-cluster-ip-range=10.0.0.0/16", "--endpoint-reconciler-type=none", "--disable-admission-plugins=TaintNodesByCondition")
	if err != nil {
		return nil, err
	}
	exists := func(path string) error {
		return r.await(path, func() error { return api.call(r.ctx, http.MethodGet, path, "", nil) })
	}
	if err := exists("/readyz"); err != nil {
		return nil, err
	}
	kubeconfig := filepath.Join(r.dir, "kubeconfig")
	err = os.WriteFile(kubeconfig, fmt.Appendf(nil, `{"apiVersion": "v1", "kind": "Config", "current-context": "bench",
		"clusters": [{"name": "bench", "cluster": {"server": %q, "certificate-authority": %q}}],
		"users": [{"name": "bench", "user": {"token": %q}}],
		"contexts": [{"name": "bench", "context": {"cluster": "bench", "user": "bench"}}]}`, api.url, r.user.CA, r.token), 0o600)
	args := []string{"--kubeconfig=" + kubeconfig, "--secure-port=0", "--kube-api-qps=" + clientRate, "--kube-api-burst=" + clientRate,
		"--leader-elect-lease-duration=2m", "--leader-elect-renew-deadline=100s"} // as many renewals as by default, but a busy machine ends no run
	err = errors.Join(err, r.start(&r.controlPlane, "kube-scheduler", "kube-scheduler", args...),
		r.start(&r.controlPlane, "kube-controller-manager", "kube-controller-manager", append(args, "--flex-volume-plugin-dir="+filepath.Join(r.dir, "plugins"))...))
	if err != nil {
		return nil, err
	}
	// The controller manager creates the first, and the scheduler the second.
	if err := exists("/api/v1/namespaces/default/serviceaccounts/default"); err != nil {
		return nil, err
	}
	return api, exists("/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-scheduler")
}
