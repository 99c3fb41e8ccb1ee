package manual

import (
	"crypto/tls"
	"net"
	"net/http"
	"slices"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/issuertest"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
)

// installWithRules is installSecure with a revoked certificate, an issuer of tokens and a bucket. It
// also boots the machine that will join.
func installWithRules(t *testing.T, joiner string) (*lab, *issuertest.Issuer) {
	t.Helper()
	machines := slices.Concat(nodes, []string{joiner})
	l, issuer := newLab(t, append([]string{"admin"}, machines...)...), issuertest.Start(t)
	server := &http.Server{Handler: issuer}
	t.Cleanup(func() { _ = server.Close() })
	for _, name := range machines { // only on loopback do keys need no TLS
		listener := l.listen(name, "127.0.0.1:9000")
		go func() { _ = server.Serve(listener) }()
	}
	install := l.open(installGuide)
	install.follow(prepareNodes...)
	l.do("kvorum cert user thief; kvorum cert user nobody; kvorum cert revoke thief", "admin")
	l.do(`scp admin:certs/crl.pem /etc/kvorum/
		echo '`+issuer.Entry("ci")+`  keys-url: http://127.0.0.1:9000/keys' >/etc/kvorum/issuers.yaml
		printf 'issuers-file = /etc/kvorum/issuers.yaml\nnats-kv = true\n' >>/etc/kvorum/node.conf`, nodes...)
	install.followRest()
	l.do("for user in thief ci:job; do kvorum user add $user --no-password; kvorum user grant $user root; done; echo "+issuer.Token("job", nil)+" >token", "admin")
	must.In(t).Get(l.keyValue("node-1").CreateKeyValue(waittest.Context(t), jetstream.KeyValueConfig{Bucket: "shop"}))
	return l, issuer
}

// wantRules checks that a node accepts the token, refuses the revoked certificate, and serves the bucket.
func (l *lab) wantRules(name string) {
	l.t.Helper()
	l.do(`as() { kvorum --server tls://`+addresses[name]+`:4222 --cert-file certs/$1.crt --key-file certs/$1.key "${@:2}" get /db/primary; }
		as nobody --token-file token
		if as thief --timeout 1s; then false; fi`, "admin")
	l.do("until grep 'thief.* is revoked' /var/log/kvorum-node.log; do sleep 0.2; done", name)
	ctx := waittest.Context(l.t)
	must.In(l.t).Get(must.In(l.t).Get(l.keyValue(name).KeyValue(ctx, "shop")).PutString(ctx, "node", name))
}

// keyValue connects from admin to a node's KeyValue API, as root.
func (l *lab) keyValue(name string) jetstream.JetStream {
	l.t.Helper()
	pair, _ := l.shell("admin", "").run("the test's script", "cat certs/root.crt certs/root.key")
	secure := &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{must.In(l.t).Get(tls.X509KeyPair([]byte(pair), []byte(pair)))}}
	nc, err := nats.Connect(addresses[name], nats.Secure(secure), nats.SetCustomDialer(adminDialer{l}), nats.NoReconnect(), nats.Timeout(waittest.Timeout))
	must.OK(l.t, err)
	l.t.Cleanup(nc.Close)
	return must.In(l.t).Get(jetstream.New(nc))
}

type adminDialer struct{ *lab }

func (d adminDialer) Dial(network, address string) (net.Conn, error) {
	return inNetwork(d.lab, "admin", func() (net.Conn, error) { return net.Dial(network, address) }), nil
}
