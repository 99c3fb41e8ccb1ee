package manual

import (
	"crypto/tls"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/stranger"
)

// clientPorts are those of node-1, and of the gateway on node-3.
var clientPorts = []stranger.Port{
	{Protocol: stranger.NATS, Address: "10.0.0.1:4222"},
	{Protocol: stranger.WebSocket, Address: "10.0.0.1:8222"},
	{Protocol: stranger.Leaf, Address: "10.0.0.1:7422"},
	{Protocol: stranger.Etcd, Address: "10.0.0.1:2389"},
	{Protocol: stranger.EtcdJSON, Address: "10.0.0.1:2389"},
	{Protocol: stranger.Etcd, Address: "10.0.0.3:2379"},
	{Protocol: stranger.EtcdJSON, Address: "10.0.0.3:2379"},
}

const (
	allListeners = `printf '%s-listen = 0.0.0.0:%s\n' websocket 8222 leaf 7422 etcd 2389 >>/etc/kvorum/node.conf`
	// secureGateway runs a gateway with the node's certificate.
	secureGateway = `cat >>/etc/kvorum/etcd.conf <<END
nats = tls://10.0.0.1:4222,tls://10.0.0.2:4222
listen = 0.0.0.0:2379
$(grep -E '^(cert|key|ca)-file' /etc/kvorum/node.conf | sed 'p; s/^/nats-/')
crl-file = /etc/kvorum/crl.pem
$(grep ^client-cert-auth /etc/kvorum/node.conf || echo may-differ = client-cert-auth)
END
		systemctl start kvorum-etcd`
	enableAgain  = "(umask 077; echo a password >another); $kvorum auth enable --password-file another"
	forceDisable = `$kvorum auth disable 2>&1 | grep 'protected mode would refuse.*node-'; $kvorum auth disable --force`
	secureKvorum = "kvorum --secret-file /etc/kvorum/cluster.secret --ca-file /etc/kvorum/ca.crt --cert-file /etc/kvorum/node.crt --key-file /etc/kvorum/node.key"
	// awaitNodes is repeated because a node that has just started refuses connections.
	awaitNodes = `for node in node-1 node-2 node-3; do until $kvorum status --check --node $node; do sleep 0.2; done; done` + "\n"
)

// TestStrangers tries an anonymous client on another machine at every port for clients, in each state of each installation on
// machines. tests/containers does the same for Compose.
func TestStrangers(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		install       func(*lab)
		secure        func(*lab) // enables authentication as the guide does
		kvorum        string     // the command of an administrator on node-1
		disable       string
		tls           *tls.Config
		withoutUsers  *regexp.Regexp
		withUsers     *regexp.Regexp
		checkRestored func(*lab, stranger.Client)
	}{
		"without TLS": {
			install: func(l *lab) { l.installWithoutTLS(allListeners) },
			secure: func(l *lab) {
				l.do(strings.Join(l.indentedBlocks("Without TLS"), "")+"unset KVORUM_USER KVORUM_CLI_PASSWORD_FILE", "admin")
			},
			kvorum:       "kvorum --secret-file /etc/kvorum/cluster.secret",
			disable:      forceDisable,
			withoutUsers: stranger.Protected, withUsers: stranger.NoLogin,
			checkRestored: checkWaysOut,
		},
		"TLS": {
			install:      func(l *lab) { l.startSecure(true) },
			secure:       enableSecure,
			kvorum:       secureKvorum,
			tls:          &tls.Config{InsecureSkipVerify: true},
			disable:      "$kvorum auth disable", // clients with a certificate are still admitted
			withoutUsers: stranger.NoCertificate, withUsers: stranger.NoCertificate,
			checkRestored: func(*lab, stranger.Client) {},
		},
		"TLS without client-cert-auth": {
			install:      func(l *lab) { l.startSecure(false) },
			secure:       enableSecure,
			kvorum:       secureKvorum,
			tls:          &tls.Config{InsecureSkipVerify: true},
			disable:      forceDisable,
			withoutUsers: stranger.Protected, withUsers: stranger.NoLogin,
			checkRestored: checkCertificateAdmits,
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t, "admin", "node-1", "node-2", "node-3", "node-4")
			c.install(l)
			anonymous := stranger.Client{Connect: l.dialer("node-4"), TLS: c.tls}
			l.do("kvorum='"+c.kvorum+"'", "node-1")
			for _, state := range []struct {
				name    string
				enter   func()
				refusal *regexp.Regexp
			}{
				{"new", func() { l.do(awaitNodes+"$kvorum snapshot save new.backup", "node-1") }, c.withoutUsers},
				{"secured", func() {
					c.secure(l)
				}, c.withUsers},
				{"disabled", func() { l.do(c.disable, "node-1") }, c.withoutUsers},
				{"secured again", func() { l.do(enableAgain, "node-1") }, c.withUsers},
				{"restored without users", func() { l.restore("new.backup") }, c.withoutUsers},
			} {
				t.Log(state.name)
				state.enter()
				anonymous.Refused(t, state.refusal, clientPorts...)
			}
			c.checkRestored(l, anonymous)
		})
	}
}

// startSecure follows the guide for production until the nodes run, with all listeners and a gateway.
func (l *lab) startSecure(clientCertAuth bool) {
	l.t.Helper()
	guide := l.open(installGuide)
	if !clientCertAuth {
		guide.replacing(`echo "client-cert-auth = true" >> /etc/kvorum/node.conf`, "")
	}
	guide.follow(prepareNodes...)
	l.do(allListeners, nodes...)
	guide.follow(startCluster)
	l.do(secureGateway, "node-3")
}

func enableSecure(l *lab) { l.open(installGuide).follow("6. Connect") }

// checkCertificateAdmits gives the client a certificate. The WebSocket port asks for one only with --client-cert-auth.
func checkCertificateAdmits(l *lab, client stranger.Client) {
	root := filepath.Join(l.homes, "admin/certs/root")
	client.TLS = &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{must.In(l.t).Get(tls.LoadX509KeyPair(root+".crt", root+".key"))}}
	client.Admitted(l.t, slices.DeleteFunc(slices.Clone(clientPorts), func(p stranger.Port) bool { return p.Protocol == stranger.WebSocket })...)
}

// restore replaces the cluster's data with a backup on node-1.
func (l *lab) restore(file string) {
	l.t.Helper()
	l.open(backupGuide).follow(moveDataAside)
	l.do("install -o kvorum -m 600 "+file+` /var/lib/kvorum.backup
		runuser -u kvorum -- kvorum-node restore /var/lib/kvorum.backup --config /etc/kvorum/node.conf`, "node-1")
	l.do("systemctl start kvorum-node", nodes...)
	l.do(awaitNodes, "node-1")
}

// checkWaysOut leaves protected mode in both ways that its refusal names.
func checkWaysOut(l *lab, anonymous stranger.Client) {
	l.do(`kvorum get /stranger --server 10.0.0.1:4222 2>&1 | grep 'protected mode: .*--allow-anonymous'`, "admin")

	l.do(`echo "allow-anonymous = true" | tee -a /etc/kvorum/node.conf >>/etc/kvorum/etcd.conf
		systemctl try-restart kvorum-node kvorum-etcd`, "node-1", "node-3")
	anonymous.Admitted(l.t, clientPorts...)

	// A node joins through one that is still protected.
	l.do("cp /etc/kvorum/cluster.secret .", "node-1")
	l.do(`apt install ./kvorum_*.deb
		scp node-1:cluster.secret .
		install -m 640 -g kvorum cluster.secret /etc/kvorum/
		echo "join = nats://10.0.0.2:4222" >>/etc/kvorum/node.conf
		systemctl start kvorum-node
		until kvorum status --check --node node-4; do sleep 0.2; done`, "node-4")

	l.do(awaitNodes+enableAgain, "node-1")
	l.do(`echo "listen = 0.0.0.0:4280" >>/etc/kvorum/console.conf; systemctl restart kvorum-console`, "node-3")
	if page := anonymous.Page(l.t, "http://10.0.0.3:4280/keys", ""); !strings.Contains(page, `type="password"`) {
		l.t.Errorf("the console asks for no login:\n%s", page)
	}
	anonymous.Refused(l.t, stranger.NoLogin, clientPorts...)
}

// dialer returns a function that opens connections from a machine, on any goroutine.
func (l *lab) dialer(name string) func(address string) (net.Conn, error) {
	return func(address string) (conn net.Conn, err error) {
		inNetwork(l, name, func() (struct{}, error) {
			conn, err = net.Dial("tcp4", address)
			return struct{}{}, nil
		})
		return conn, err
	}
}
