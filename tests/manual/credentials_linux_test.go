package manual

import "testing"

func TestPasswordsAndRevocation(t *testing.T) {
	l := installSecure(t)
	guide := l.open("docs/operate/credentials.md")
	guide.follow("Rotate a password", "Reset a lost root password")
	l.do("kvorum put /db/primary 10.0.0.6", "admin")

	guide.follow("1. Revoke")
	// The page's check cannot tell a revocation from other failures to connect.
	for _, name := range nodes {
		l.do("while kvorum --server tls://"+addresses[name]+":4222 --cert-file certs/failover.crt --key-file certs/failover.key "+
			"--timeout 1s get /db/primary; do sleep 0.2; done", "admin")
	}
	guide.followRest()
	l.do("grep 'is revoked in /etc/kvorum/crl.pem' /var/log/kvorum-node.log", nodes...)
}
