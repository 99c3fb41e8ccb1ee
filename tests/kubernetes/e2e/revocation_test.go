package e2e

import (
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"math/big"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
)

// defineSecret defines a command that stores a certificate in a Secret of the same name.
const defineSecret = `secret() { kubectl create secret generic $1 --from-file=tls.crt=certs/$1.crt --from-file=tls.key=certs/$1.key --from-file=ca.crt=certs/ca.crt; }
`

// The gateways' revocation list reaches the nodes, and they also start with that of another CA.
func testRevocation(t *testing.T, c *cluster) {
	sh, k := c.shell(t, "revocation"), startKubelet(t, c, "revocation")
	sh.run(defineSecret + `kvorum cert init
		kvorum cert node nodes --host 'kvorum.revocation.svc,*.kvorum-nodes.revocation.svc'
		for name in gateways clients revoked; do kvorum cert gateway $name --host kvorum-etcd.revocation.svc; done
		for name in nodes gateways clients; do secret $name; done
		mkdir other && cd other && kvorum cert init && kvorum cert gateway foreign --host kvorum-etcd.revocation.svc && secret foreign
		kvorum cert revoke --none && kubectl create secret generic foreign-crl --from-file=certs/crl.pem`)
	pair := func(name string) (cert, key string) {
		return sh.dir + "/certs/" + name + ".crt", sh.dir + "/certs/" + name + ".key"
	}
	ca, revoked := must.In(t).Get(tls.LoadX509KeyPair(pair("ca"))), must.In(t).Get(tls.LoadX509KeyPair(pair("revoked")))
	list := must.In(t).Get(x509.CreateRevocationList(rand.Reader, &x509.RevocationList{
		Number: big.NewInt(1), ThisUpdate: time.Now(), NextUpdate: time.Now().AddDate(0, 1, 0),
		RevokedCertificateEntries: []x509.RevocationListEntry{{SerialNumber: revoked.Leaf.SerialNumber, RevocationTime: time.Now()}},
	}, ca.Leaf, ca.PrivateKey.(crypto.Signer)))
	sh.run("kubectl create secret generic crl --from-file=crl.pem=" + write(t, string(list)))

	sh.run(install + ",nodes=1,fanouts=1,gateways=1,tls.nodes=nodes,tls.gateways=gateways,tls.clients=clients,tls.gatewaysCRL=crl" + rollout)
	sh.run("for name in watch etcd; do kubectl rollout status deployment/kvorum-$name; done")
	roots := nats.RootCAs(sh.dir + "/certs/ca.crt")
	k.awaitVoters(k.connect(roots, nats.ClientCert(pair("clients"))), 1)
	options := client.NATS(roots, nats.ClientCert(pair("revoked")), nats.SetCustomDialer(k), nats.SkipHostLookup())
	if cl, err := client.Connect(t.Context(), "tls://kvorum.revocation.svc:4222", options); err == nil {
		cl.Close()
		t.Error("a revoked certificate has logged in")
	}
	k.awaitLog("kvorum-0", "is revoked")

	sh.run(helmUpgrade + " --set tls.gateways=foreign,tls.gatewaysCRL=foreign-crl,gateways=0" + rollout)
	sh.run("kubectl rollout status deployment/kvorum-watch")
	k.awaitLog("kvorum-0", "does not apply to this program")
}
