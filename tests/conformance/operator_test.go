package conformance

import (
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"math/big"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/certs/authority"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// operator carries out the procedures of docs/operate/security.md.
type operator struct {
	*scene
	ca         *authority.Authority
	serverDir  string // the files of the node, the fan-out and the test's own client
	appDir     string // the application's files
	secretFile string
}

func newOperator(s *scene) *operator {
	o := &operator{scene: s, serverDir: s.t.TempDir(), appDir: s.t.TempDir(), secretFile: s.cluster.Nodes[0].Flag("--secret-file")}
	o.trust(o.newCA(), o.serverDir, o.appDir)
	o.issue(o.serverDir, o.appDir)
	must.WriteFile(s.t, o.appDir+"/password", "first")
	must.OK(s.t, must.Err(s.admin.ChangeUsers(s.ctx, slices.Concat(harness.User("root", "root", "root"), harness.User("app", "first", "root"))...)))
	return o
}

// newCA replaces the CA that issues certificates, and returns its own certificate.
func (o *operator) newCA() []byte {
	o.ca = must.In(o.t).Get(authority.Create(o.t.TempDir(), false))
	return must.ReadFile(o.t, o.ca.Files().Cert)
}

func (o *operator) trust(cas []byte, dirs ...string) {
	for _, dir := range dirs {
		must.WriteFile(o.t, dir+"/ca.crt", cas)
	}
}

// issue gives each directory a certificate app of its own, and the servers' also the certificate node.
func (o *operator) issue(dirs ...string) {
	for _, dir := range dirs {
		must.In(o.t).Get(o.ca.Issue(authority.Request{Kind: certs.User, Name: "app"}, true))
		o.install(dir, "app.key", "app.crt")
		if dir == o.serverDir {
			must.In(o.t).Get(o.ca.Issue(authority.Request{Kind: certs.Node, Name: "node", Hosts: []string{"127.0.0.1"}}, true))
			o.install(dir, "node.key", "node.crt")
		}
	}
}

// install copies files from the CA's directory.
func (o *operator) install(dir string, names ...string) {
	for _, name := range names {
		must.WriteFile(o.t, filepath.Join(dir, name), must.ReadFile(o.t, filepath.Join(filepath.Dir(o.ca.Files().Cert), name)))
	}
}

// reload changes TLS files, and waits until the node has read them.
func (o *operator) reload(change func()) {
	reloads := func() int { return strings.Count(o.cluster.Nodes[0].Log(), "reloaded the TLS files") }
	before := reloads()
	change()
	waittest.Until(o.t, "the node to reload its TLS files", func() bool { return reloads() > before })
}

// restart starts the servers with TLS. It also replaces the test's own client.
func (o *operator) restart(nodeFlags ...string) {
	flags := []string{"--ca-file", o.serverDir + "/ca.crt", "--cert-file", o.serverDir + "/node.crt", "--key-file", o.serverDir + "/node.key"}
	o.admin.Close()
	o.cluster.Nodes[0].Restart(slices.Concat(flags, nodeFlags)...)
	o.cluster.Fanouts[0].Restart(flags...)
	o.admin = connect.Client(o.t, o.cluster.URLs[0], client.NATS(append(tlsFiles(o.serverDir), nats.UserInfo("root", "root"))...))
}

func tlsFiles(dir string) []nats.Option {
	return []nats.Option{nats.RootCAs(dir + "/ca.crt"), nats.ClientCert(dir+"/app.crt", dir+"/app.key")}
}

func (o *operator) enableUsers() {
	waittest.Until(o.t, "authentication", func() bool { return must.Err(o.admin.ChangeUsers(o.ctx, client.EnableUsers())) == nil })
	o.cluster.AwaitLogin(o.admin)
}

// rotatePassword tells the application too late, so that it is refused for a while.
func (o *operator) rotatePassword() {
	must.OK(o.t, must.Err(o.admin.ChangeUsers(o.ctx, client.SetLogin(&client.Login{Name: "app", Password: "second"}))))
	time.Sleep(outage)
	must.WriteFile(o.t, o.appDir+"/password", "second")
}

// replaceCA skips the first step of a rotation, so that the application distrusts the node for a while.
func (o *operator) replaceCA() {
	next := o.newCA()
	o.trust(next, o.serverDir)
	o.issue(o.serverDir)
	o.restart()
	time.Sleep(outage)
	o.issue(o.appDir)
	o.trust(next, o.appDir)
}

// rotateCA restarts nothing. Its last step closes the application's connection.
func (o *operator) rotateCA() {
	old, next := must.ReadFile(o.t, o.serverDir+"/ca.crt"), o.newCA()
	o.reload(func() { o.trust(slices.Concat(old, next), o.serverDir, o.appDir) })
	o.reload(func() { o.issue(o.serverDir, o.appDir) })
	o.reload(func() { o.trust(next, o.serverDir, o.appDir) })
}

// renewCertificates relies on the application's certificate being the last that was issued.
func (o *operator) renewCertificates() {
	must.In(o.t).Get(o.ca.Renew(true, 2*authority.RenewBefore))
	o.install(o.appDir, "app.crt")
	o.reload(func() { o.install(o.serverDir, "node.crt") })
}

func (o *operator) setSecret(lines string, nodeFlags ...string) {
	must.WriteFile(o.t, o.secretFile, lines)
	o.restart(nodeFlags...)
}

func (o *operator) revokeTokens() {
	harness.Run(o.t, "kvorum", "auth", "revoke-tokens", "--server", o.cluster.URLs[0], "--secret-file", o.secretFile,
		"--ca-file", o.serverDir+"/ca.crt", "--cert-file", o.serverDir+"/app.crt", "--key-file", o.serverDir+"/app.key",
		"--timeout", waittest.Timeout.String())
}

// writeCRL returns the path of the revocation list.
func (o *operator) writeCRL(revoked ...x509.RevocationListEntry) string {
	ca := must.In(o.t).Get(tls.LoadX509KeyPair(o.ca.Files().Cert, o.ca.Files().Key))
	list := &x509.RevocationList{Number: big.NewInt(int64(len(revoked))), NextUpdate: o.ca.Ends(), RevokedCertificateEntries: revoked}
	der := must.In(o.t).Get(x509.CreateRevocationList(rand.Reader, list, ca.Leaf, ca.PrivateKey.(crypto.Signer)))
	return must.WriteFile(o.t, o.serverDir+"/revoked.crl", der)
}

// revokeCertificate shuts the application out for a while, and then gives it a new certificate.
func (o *operator) revokeCertificate(a application) {
	revoked := must.In(o.t).Get(tls.LoadX509KeyPair(o.appDir+"/app.crt", o.appDir+"/app.key")).Leaf
	o.reload(func() {
		o.writeCRL(x509.RevocationListEntry{SerialNumber: revoked.SerialNumber, RevocationTime: time.Now()})
	})
	end := time.After(outage)
	waittest.Until(o.t, "a read to fail", func() bool { return a.do(command{Op: "get", Key: []byte("/k")}).Error != "" })
	<-end
	o.issue(o.appDir)
}
