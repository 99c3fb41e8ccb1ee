package kubernetes

import (
	"crypto/rand"
	"crypto/tls"
	"errors"
	"os"
	"path/filepath"

	"go.etcd.io/etcd/client/pkg/v3/transport"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/certs/authority"
)

// storeUser is the name in the API server's client certificate.
const storeUser = "kubernetes"

// credentials are the certificates of a run, all from one CA, and its secrets.
type credentials struct {
	node, gateway, user certs.Files
	// userTLS presents the user's certificate.
	userTLS           *tls.Config
	secret, tokenFile string // paths
	token             string // of Kubernetes' administrator
}

func newCredentials(dir string) (c credentials, err error) {
	ca, err := authority.Create(filepath.Join(dir, "certs"), false)
	if err != nil {
		return c, err
	}
	var errs [6]error
	hosts := []string{"127.0.0.1"}
	c.node, errs[0] = ca.Issue(authority.Request{Kind: certs.Node, Name: "node", Hosts: hosts}, false)
	c.gateway, errs[1] = ca.Issue(authority.Request{Kind: certs.Gateway, Name: "control-plane", Hosts: hosts}, false)
	c.user, errs[2] = ca.Issue(authority.Request{Kind: certs.User, Name: storeUser}, false)
	c.userTLS, errs[3] = transport.TLSInfo{CertFile: c.user.Cert, KeyFile: c.user.Key, TrustedCAFile: c.user.CA}.ClientConfig()
	c.secret, c.tokenFile, c.token = filepath.Join(dir, "secret"), filepath.Join(dir, "tokens"), rand.Text()
	errs[4] = os.WriteFile(c.secret, []byte(rand.Text()), 0o600)
	errs[5] = os.WriteFile(c.tokenFile, []byte(c.token+",admin,admin,system:masters\n"), 0o600)
	return c, errors.Join(errs[:]...)
}
